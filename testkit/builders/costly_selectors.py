"""Families of CEL selectors whose cost grows with one number."""

from collections.abc import Callable, Mapping


def ones(count: int) -> str:
    return f"[{','.join('1' * count)}]"


def repeated(count: int, body: str) -> str:
    """Runs *body* count² times."""
    return f"{ones(count)}.all(a, {ones(count)}.all(b, {body}))"


def grown(times: int, first: str, step: str, end: str = "size(x) > 0") -> str:
    """Applies *step* to the variable x again and again."""
    return f"cel.bind(x, {first}, " + f"cel.bind(x, {step}, " * times + end + ")" * (times + 1)


COSTLY: Mapping[str, Callable[[int], str]] = {
    "loops with sums": lambda n: repeated(n, "+".join("ab" * 10) + " > 0"),
    "loops with errors": lambda n: repeated(n, "sign(quantity('x')) > 0"),
    "loops with missing keys": lambda n: repeated(n, "device.attributes.d.none == 1 || true"),
    "loops with absent domains": lambda n: repeated(n, " && ".join(["has(device.attributes.none)"] * 5)),
    "many domains": lambda n: "||".join(["has(device.capacity.a.b)"] * 8 * n),
    "loops with patterns": lambda n: repeated(n, "!device.driver.matches('^.a.*b[^0-9]+...')"),
    "loops with time zones": lambda n: repeated(n, "timestamp(a).getHours('No/Where') > 0"),
    "a long map": lambda n: f"{ones(10 * n)}.map(x, x).size() > 0",
    "growing lists": lambda n: grown(n, "[1]", "x + x + x"),
    "nested lists": lambda n: grown(n, "[1]", "[x, x, x]", "x == x"),
    "nested types": lambda n: grown(n, "1", "{x: {x: x}}", "true"),
    "nested types in empty loops": lambda n: "[]" + ".map(x, {x: {x: x}})" * n + ".size() == 0",
    "nested types, used often": lambda n: grown(n, "1", "{x: {x: x}}", " || ".join(["size(x) < 0"] * 100)),
    "growing texts": lambda n: grown(n, "'abc'", "x + x + x"),
    "replacements": lambda n: grown(n, "'aa'", "x.replace('', x)"),
    "joins": lambda n: grown(n, "'abc'", "x.split('').join(x)"),
    "formats": lambda n: grown(n, "'abc'", "'%s%s%s'.format([x, x, x])"),
    "searches": lambda n: grown(n, "'aaa'", "x + x + x", "(x + x).lastIndexOf(x + 'b') < 0"),
    "sets": lambda n: grown(n, "[1]", "x + x + x", "!sets.intersects(x, x.map(y, 2))"),
    "distinct items": lambda n: grown(n, "[1]", "x + x + x", "x.distinct().size() > 0"),
    "flat lists": lambda n: grown(n, "[1]", "[x, x, x].flatten()"),
    "all matches": lambda n: grown(n, "'abc'", "x + x + x", "x.findAll('').size() > 0"),
    "Unicode classes": lambda n: rf"!device.driver.matches(r'\pL{{{n}}}')",
    "repeated groups": lambda n: f"'{'a' * 64}'.find('(a?|.){{{5 * n}}}') != ''",
    "optional parts": lambda n: f"'{'a' * 64}'.find('{'(a|)' * 10 * n}') != ''",
    "many patterns": lambda n: " && ".join(f"'{'a' * 64}'.find('(a?|.){{{60 + i % 9}}}') != ''" for i in range(n)),
    "joined patterns": lambda n: f"'{'a' * 64}'.find('(a?|.)' + '{{{5 * n}}}') != ''",
    "ranges": lambda n: f"lists.range({10 * n}).all(a, a in lists.range({10 * n}))",
    "transformed maps": lambda n: f"lists.range({10 * n}).transformMap(i, v, [v, v]).size() > 0",
    "loops with addresses": lambda n: repeated(n, "cidr('2001:db8::/32').containsCIDR('2001:db8:1::/48')"),
    "loops with URLs": lambda n: repeated(n, "url('https://a.example/x?a=1&b=2').getQuery().size() > 0"),
    "loops with guards": lambda n: repeated(n, " && ".join(["type(dyn(semver('1.0.0'))) != int"] * 3)),
    "loops with conversions": lambda n: repeated(n, "+".join(["int(a)"] * 9) + " > [a, b].max()"),
    "computed patterns": lambda n: rf"!device.driver.matches('\\' + 'pL{{' + '{n}' + '}}')",
    "a function with a leading dot": lambda n: rf"!.matches(device.driver, r'\pL{{{n}}}')",
    "loops over a largest item": lambda n: f"[{ones(n)}].max().all(a, !device.driver.matches('a{{200}}'))",
    "loops over a first item": lambda n: f"[{ones(n)}].first().value().all(a, !device.driver.matches('a{{200}}'))",
    "a nested result": lambda n: grown(n, "[1]", "[x, x, x]", "[x, 1][0]"),
    "messages": lambda n: grown(n, "[1]", "[x, x, x]", "size(google.protobuf.ListValue{values: x}) > 0"),
    "many terms": lambda n: "||".join(["1==2"] * 10 * n),
    "many macros": lambda n: "&&".join(["[1].all(x,true)"] * 5 * n),
}
