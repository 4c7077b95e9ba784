"""Implements `--hide-names`: anonymizes a dump, without changing scheduling decisions.

`public_terms` lists the texts that stay, and `hidden_fields` says in which fields. `pseudonyms` replaces all others.
`hidden_selectors` replaces the selectors that no renaming could preserve. `hidden_ordinals` says which digits stay.

`berth dump` compares the decisions about up to 500 waiting pods with and without the replaced names, and writes nothing
if one differs. Users' plugins stay in the dump's configuration only if all of them load and decide alike.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any, Final

import msgspec

from berth.api.json_objects import JsonObject
from berth.core.cluster.stores.quota_kinds import VOLCANO_QUEUE
from berth.core.config.effective import EffectiveConfig
from berth.tools.records.hidden_fields import FieldHider
from berth.tools.records.hidden_ordinals import stems_in
from berth.tools.records.hidden_selectors import expand_patterns, tabulate_device_selectors
from berth.tools.records.lines import Header
from berth.tools.records.pseudonyms import Pseudonyms, Vocabulary
from berth.tools.records.public_terms import schema_words
from berth.tools.records.recording_files import RecordingError, RecordingFile
from berth.tools.records.replay_scheduler import ReplayScheduler

_Rename = Callable[[str], str]

_MAX_CHECKED: Final = 500  # waiting pods; each costs two scheduling cycles


class HiddenDump:
    """An anonymized copy of a dump, built from the dump's encoded *lines*.

    *plugins* has the `PluginClass` of each plugin that is not built in. The field names and choices that their
    arguments declare stay, so that the configuration remains valid.

    Attributes:
        data: the anonymized dump, as JSON Lines.
    """

    def __init__(self, lines: Sequence[bytes], plugins: Mapping[str, Any] | None = None) -> None:
        self._original = b"".join(lines)
        decoded: list[JsonObject] = [msgspec.json.decode(each) for each in lines]
        expand_patterns(decoded)
        selectors = tabulate_device_selectors(decoded)
        words = {name: schema_words([each.args_type]) for name, each in (plugins or {}).items() if each.args_type}
        has_volcano = VOLCANO_QUEUE.name.lower() in RecordingFile("the dump", self._original).header().kinds
        vocabulary = Vocabulary(stems_in(decoded))
        collector = FieldHider(vocabulary, selectors, words, has_volcano=has_volcano)
        for line in decoded:
            collector.line(line)
        self._pseudonyms = Pseudonyms(vocabulary)
        hider = FieldHider(self._pseudonyms, selectors, words, has_volcano=has_volcano)
        self.data = b"".join(msgspec.json.encode(hider.line(line)) + b"\n" for line in decoded)

    def rename(self, text: str) -> str:
        """Return the anonymized form of a name, word by word: ``web-cache-0`` may become ``n41-n07-0``."""
        return self._pseudonyms.name(text)

    def check(self, config_of: Callable[[Header], EffectiveConfig]) -> list[str]:
        """Verify that up to 500 pending pods get the same dry-run result in the original and the anonymized dump.

        Return the original keys of the checked pods. Raises `RecordingError` if a result differs.
        """
        checked = []
        after = dict(_outcomes(self.data, config_of, str))
        for key, outcome in _outcomes(self._original, config_of, self.rename):
            if after.get(self.rename(key)) != outcome:
                raise RecordingError(f"--hide-names: other names would change the decision for the pod {key}")
            checked.append(key)
        return checked


def _outcomes(
    data: bytes, config_of: Callable[[Header], EffectiveConfig], rename: _Rename
) -> Iterator[tuple[str, Any]]:
    segment = RecordingFile("the dump", data)
    replayer = ReplayScheduler(segment.header(), config_of(segment.header()))
    for _, line in segment.lines():
        replayer.apply(line)
    dry_runs = replayer.scheduler.dry_runs()
    for pod in [each for each in dry_runs.waiting() if each.spec.scheduler_name in dry_runs.profiles][:_MAX_CHECKED]:
        result = dry_runs.attempt(pod)
        nodes = list(map(rename, (result.node_name, result.nominated, *result.assignments.values())))
        yield pod.key, (result.status.code, result.fits, nodes, {each.uid for each in result.victims})
