"""Formats the section of `kubectl why` that suggests remedies for a pending pod."""

from collections.abc import Iterator
from typing import Final

from berth.tools.explain.document import Explanation, Finding
from berth.tools.explain.formatting import sentence
from berth.tools.explain.remedy import Remedy
from berth.tools.remedies.changes import OPERATOR
from berth.tools.remedies.commands import REPLACE
from berth.tools.remedies.ranking import is_drastic, is_unsafe
from berth.tools.remedies.shell_text import terminal_lines
from berth.tools.reports.file_edits_text import file_edit_lines

_Commands = tuple[str, ...]

_PRICES: Final = "A price has no unit, and only sets the order; --price changes it."
_TITLE: Final = "What to do"
_MAX_REMEDIES: Final = 3  # without -o wide, including untested advice
_MAX_COMMANDS: Final = 3  # without -o wide; more would push the evidence off the screen


def advice_lines(finding: Finding, title: str = _TITLE) -> list[str]:
    """Format advice that no simulation has verified, with its command, under the heading *title*."""
    commands = [f"  $ {finding.command}"] if finding.command else []
    return [title, f"  {sentence(finding.advice)}", *commands]


def remedy_line(finding: Finding | None, remedy: str) -> str:
    """Format the recommendation as one line, for a list of several causes."""
    return f"{_TITLE}: {finding.advice.removesuffix('.')}." if finding and remedy else remedy


def remedy_lines(found: Explanation, wide: bool) -> list[str]:
    """Format the remedies for a pending pod: untested advice, and a numbered list of changes verified by simulation.

    By default, at most three remedies are shown, and only the first has its commands. *wide* shows all remedies, all
    commands, and the prices (relative costs) by which the remedies are ranked. Edits of a file are always shown.
    """
    is_verified = bool(found.finding and found.finding.is_tried)
    usual = found.usual_fix
    is_usual = bool(usual and found.finding and found.finding.advice == usual.text)
    lines = advice_lines(found.finding) if found.finding and not is_verified else []
    remedies = _worth_showing(found, is_verified=is_verified, is_usual=is_usual)
    if usual and not is_usual and len(remedies) + (not is_verified) == _MAX_REMEDIES and is_drastic(remedies[-1]):
        remedies.pop()  # makes room for the usual fix
    if wide:  # the others follow, so that a remedy has the same number in both outputs
        remedies += [each for each in found.remedies if each not in remedies]
    if remedies:
        lines.append(_title(remedies, is_first=not lines))
    commands = _shown_commands(remedies, wide=wide, is_verified=is_verified)
    lines += _numbered(remedies, commands, wide)
    lines += _search_footer(found, _hint(remedies, commands, wide), wide)
    has_space = wide or len(remedies) + (not is_verified) < _MAX_REMEDIES
    if usual and not is_usual and has_space:
        lines += advice_lines(Finding("", usual.text, command=usual.command if wide else ""), "Or")
    return lines


def _shown_commands(remedies: list[Remedy], *, wide: bool, is_verified: bool) -> list[_Commands]:
    """Return the commands to show below each remedy. Without *wide*, only the recommended remedy has any."""
    if wide:
        return [each.shown_commands for each in remedies]
    commands: list[_Commands] = [() for _ in remedies]
    if is_verified and remedies:
        commands[0] = _first_commands(remedies[0])
    return commands


def _numbered(remedies: list[Remedy], commands: list[_Commands], wide: bool) -> Iterator[str]:
    for number, (remedy, shown) in enumerate(zip(remedies, commands, strict=True), 1):
        yield f"{number:3}  {_with_details(remedy, wide)}"
        yield from (f"     {line}" for line in file_edit_lines(remedy.file_edits))
        yield from (f"     {line}" for command in shown for line in terminal_lines(command))


def _hint(remedies: list[Remedy], commands: list[_Commands], wide: bool) -> str:
    """Return a sentence that explains the prices, or that points to the commands that are not among *commands*."""
    if wide and remedies:
        return _PRICES
    shown_without_commands = (remedy for remedy, shown in zip(remedies, commands, strict=True) if not shown)
    if any(each.shown_commands and not each.is_imitation for each in shown_without_commands):
        return f"To see the {'other ' * any(commands)}commands, add -o wide."
    return ""


def _search_footer(found: Explanation, hint: str, wide: bool) -> list[str]:
    """Return a line with the summary of the search and the *hint*. A routine summary needs *wide*."""
    searched = found.searched if wide else found.search_caveats
    return ["  " + f"{searched} {hint}".strip()] if searched or hint else []


def _title(remedies: list[Remedy], *, is_first: bool) -> str:
    is_single = len(remedies) == 1
    remarks = ["pick one"] * (not is_single)
    if all(each.kind != "wait" for each in remedies):  # an autoscaler's announcement is not simulated
        remarks.append(f"{'this' if is_single else 'each'} worked in a simulation")
    title = _TITLE if is_first else "Or"
    return f"{title} ({'; '.join(remarks)})" if remarks else title


def _worth_showing(found: Explanation, *, is_verified: bool, is_usual: bool) -> list[Remedy]:
    """Return the verified remedies that are shown without ``-o wide``, always including the recommended one.

    Unsafe remedies are left out. So is a combination of changes that follows a well-known fix, or that is a variation
    of an earlier remedy, such as "relax the anti-affinity, and add a node" after "add 2 nodes". A job in a queue keeps
    its first combination, which is often its only alternative to waiting. No combination is left out in favour of a
    drastic remedy.
    """
    recommended = list(found.remedies[:1]) if is_verified else []
    others = [each for each in found.remedies[len(recommended) :] if not is_unsafe(found, each)]
    most = _MAX_REMEDIES - (not is_verified)
    shown = list(recommended)
    for remedy in others:
        kinds = remedy.kinds
        is_variation = len(remedy.changes) > 1 and (
            (is_usual and not found.quota) or any(kinds & each.kinds for each in shown)
        )
        if not is_variation:
            shown.append(remedy)
    if any(map(is_drastic, shown[len(recommended) : most])):
        shown = recommended + [each for each in others if each in shown or not is_drastic(each)]
    return shown[:most]


def _first_commands(remedy: Remedy) -> _Commands:
    """Return the commands of a remedy that are shown without ``-o wide``.

    Return none if there are more than three, if they recreate an object or lose data, or if they only fake hardware for
    a test.
    """
    commands = remedy.shown_commands
    recreates = any(command.endswith(REPLACE) for command in commands)
    loses_data = any(change.get("losesData") for change in remedy.changes)
    is_hidden = remedy.is_imitation or recreates or loses_data or len(commands) > _MAX_COMMANDS
    return () if is_hidden else commands


def _with_details(remedy: Remedy, wide: bool) -> str:
    roles = ("cluster admin" if role == OPERATOR else role for role in remedy.who.partition(" (")[0].split(" and "))
    details = [" and ".join(dict.fromkeys(roles))] if wide or remedy.who != "you" else []
    shows_pod_count = remedy.of > 1 and (wide or remedy.places < remedy.of)
    if shows_pod_count:
        details.append(f"places {remedy.places} of {remedy.of}")
    if wide:
        details.append(f"price {remedy.price + 1e-9:.1f}")
    text = _with_condition(remedy)
    return f"{text} [{'; '.join(details)}]" if details else text


def _with_condition(remedy: Remedy) -> str:
    """Return the remedy's text, with the condition on which a much lower request is safe."""
    if not (remedy.cuts_deeply and remedy.kinds == {"request"}):
        return remedy.text
    ends_with_side_effect = remedy.restarts or remedy.displaced or remedy.reclaimed
    if ends_with_side_effect:
        return f"if the program can run with less, {remedy.text}"
    return f"{remedy.text}, if the program can run with that"
