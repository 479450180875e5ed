# SPDX-License-Identifier: BSD-3-Clause
"""Rules that do not match what they appear to match are refused with FILE:LINE."""
import json
import re

import pytest

from lab.laboratory import ROOT, program
from lab.namespaces import run
from lab.router import AdminError, Router

EXAMPLE = (ROOT / "configs/secrets.rules").read_text(encoding="utf-8")
# One text for each rule of the example.
SECRETS = ('-----BEGIN RSA PRIVATE KEY----- AKIAIOSFODNN7EXAMPLE {"Password": "x"} '
           "Internal use only #do-not-share")
ERRORS_MAX = 20
AS_WRITTEN = "(?#as written)"
# The line number, and the text with its indented lines.
ERROR = re.compile(r"^.*\.rules:(\d+): (.*(?:\n  .*)*)$", re.M)
EXACT = re.compile(r"^  to keep its meaning: (.*)$", re.M)

# By a phrase of the error: rules that match their own text, or (rule, a text that it matches).
MISTAKES: dict[str, list[str | tuple[str, str]]] = {
    "the comment is part": [
        "secret # old", "secret #old", "secret# old", "secret // old", "secret// old",
        "secret ; old", "secret -- old", ("secret /* old */", "secret  old/"),
        "secret <!-- old -->", "// old keys", "; old keys", "-- old keys"],
    "space before the comment": [("secret (?#old)", "secret ")],
    "several spaces": ["secret    old key"],
    "spaces around |": ["one | other"],
    "no-break space": ["top\u00a0secret", "secret\u202f", (r"\Qa" "\u00a0" r"b\E", "a\u00a0b")],
    "Unicode space": ["top\u2009secret", "\u3000secret"],
    "invisible": ["sec\u200bret", "sec\u00adret", "\u200esecret", "secret\u202c", "a\u2028b",
                  "sec\u200dret", "secret\ufe0f", "secret\U000e0041"],
    "byte order mark": ["\ufeffsecret"],
    "typographic quote": ["\u201csecret\u201d", "don\u2019t share"],
    "typographic dash": ["\u2013force", "api\u2011key"],
    "ellipsis": ["key\u2026end"],
    "ligature": ["con\ufb01dential"],
    "full-width": ["密码\uff5c口令", "\uff08one"],
    "Cyrillic or Greek": ["p\u0430ssword"],
    "combining accent": ["schlu\u0308ssel"],
    "wrong conversion": ["schl\ufffdssel"],
    r"word character for \b": [(r"\bпароль", "xпароль")],
    "the quotes": ['"secret"', "'secret'", "`secret`", 'r"secret"', '"secret",', '"""secret"""',
                   '@"secret"', "```regex", ('(?i)"token"', '"Token"')],
    "the delimiters": ["/secret/i", "/secret/", "/top secret/gm", "/http://x/i", "m/secret/",
                       "qr{secret}x", "%r{secret}", "~secret~i", "1:/secret/s"],
    "source code": [('re.compile(r"secret")', 're.compiler"secret"'), "grep -E 'secret'",
                    ("new RegExp('secret')", "new RegExp'secret'")],
    "the key": ["expression = secret", "regex: secret", 'KEY = r"secret"'],
    "list marker": ["- secret", "\u2022 secret", "1. secret"],
    "final comma": ["secret,"],
    "HTML entity": ["&lt;script", "a&amp;b", "it&#39;s", "top&nbsp;secret"],
    "HTML tag": ["<code>secret</code>", "secret<br>"],
    "doubled backslash": [(r"key\\d+", r"key\d"), (r"\\bsecret", r"\bsecret"),
                          (r"evil\\.com", r"evil\.com"), (r"k[\\w-]z", r"k\z")],
    "operators of grep": [(r"\(a\|b\)", "(a|b)"), (r"[0-9]\{3\}", "1{3}"), (r"k[0-9]\+", "k1+"),
                          (r"https\?://", "https?://")],
    r"\b for a word boundary": [(r"\<word\>", "<word>"), (r"\yword\y", "ywordy")],
    "Windows path": [(r"C:\temp", "C:\temp")],
    "NUL byte": [(r"key\xZZ", "key\0ZZ")],
    "Vim": [(r"\vsecret", "\vsecret")],
    "not a quantifier": ["ab{,5}", "ab{1, 5}", "ab{1-5}"],
    "shell's {a,b}": ["setup.{exe,dll}"],
    "name of the class": [("k[^:space:]z", "kxz"), ("k[:alpha:_]z", "k_z")],
    "does not negate": [("k[!0-9]z", "k1z")],
    "intersected": [("k[a-z&&[^b]]", "ka]"), ("k[a-z-[b]]", "ka]")],
    "single one of these": [("is [SECRET] now", "is S now")],
    "not a wildcard": [("secret*.txt", "secret.txt"), ("/keys/*/id", "/keys/id"),
                       ("SELECT * FROM", "SELECT FROM"), ("BEGIN*KEY", "BEGINKEY")],
    "SQL": ["%secret%", "secret%"],
    "Lua": [("key%d+", "key%d")],
}
WITHOUT_UTF8: dict[str, list[str | tuple[str, str]]] = {
    "class matches only one": [("k[äö]", "kä")],
    "repeats only the last": [("café?s", "cafés")],
    "in this case only": [("(?i)ärger", "ärger")],
}
ORDINARY = [
    r"https?://evil\.example/a#top", "/etc/passwd", "/bin/su", "/usr/bin/", "/api/users", "/admin/",
    r"/\.git/", "/wp-admin/",
    "//evil.example", r'"password"\s*:\s*"[^"]+"', '"role": "admin"', r'\{"id":\d+\}', '{"a":1}',
    "Schlüssel", "(?i)contraseña", "пароль", "密码：", "می\u200cخواهم", "👩\u200d💻", "⚠\ufe0f",
    "(?x) top \\s+ secret  | other (?# a comment )", r"\#[0-9a-f]{6}", "color: #[0-9a-f]{6}",
    r"issue #\d+", "C# code", "git push --force", "' OR 1=1 --", r";\s*DROP TABLE", "rm -rf /*",
    r"C:\\Windows\\system32", r"C:\\.*\\data", r"line\\nbreak", r"curl .*\|\s*sh", r"eval\(x\)",
    r"re\.compile\(", r"\d{3}-\d{2,}-\d{1,4}", "[[:digit:]]{4}", "[^[:space:]]{9}", "x[]#;]y",
    "k[!-~]{8}", "100%", "%2e%2e%2f", "%s%n", "a *= *b", "ab*c", "key.*end", "api_*key", "a&b;c",
    "<script>", r"\<b\>x\<\/b\>", r"\Q/a/ # b\E", r"\x{41}\p{L}b", "m{2}x", r"\+49\d+", "(a| | b)c",
]


class Site:
    """A router that listens on loopback only, and drops what matches a rule file."""

    def __init__(self, lab, build, flags=None):
        self.file = lab.folder / "secrets.rules"
        self.ctl = program(build, "posthastectl")
        policy = {"rules": self.file, "action": "drop", **({"flags": flags} if flags else {})}
        self.router = Router(program(build, "posthaste"), "box", lab.folder, [
            ("port local", {"device": "socket", "role": "edge", "addresses": "127.0.0.1"}),
            ("policy secrets", policy)])
        self.lab = lab

    def write(self, content):
        self.file.write_bytes(content if isinstance(content, bytes) else content.encode())

    def check(self, content, *options):
        self.write(content)
        return self.router.run(*options, "--check")

    def errors(self, rules):
        """The error of each rule that has one, by its index."""
        found = {}
        for first in range(0, len(rules), ERRORS_MAX):
            checked = self.check("\n".join(["#", *rules[first:first + ERRORS_MAX]]))
            errors = {first + int(line) - 2: text for line, text in ERROR.findall(checked.stderr)}
            assert checked.returncode == (2 if errors else 0), checked.stderr
            found |= errors
        return found

    def start(self, content):
        self.write(content)
        self.router.namespace = self.lab.namespace("box")
        self.lab.routers.append(self.router)
        self.router.start()
        return self

    def reload(self, content):
        self.write(content)
        assert self.router.command("reload")["result"] == "applied"

    def policy_test(self, payload, *options):
        message = self.file.with_name("message")
        message.write_bytes(payload.encode())
        return run(self.ctl, "--socket", self.router.socket, *options, "policy", "test", message,
                   check=False)

    def matched_lines(self, payload):
        matches = json.loads(self.policy_test(payload, "--json").stdout)["matches"]
        return sorted(int(match["where"].rpartition(":")[2]) for match in matches)


def mistakes_for(flags):
    """(phrase of the error, rule, a text that the rule matches)"""
    table = MISTAKES if flags else MISTAKES | WITHOUT_UTF8
    return [(phrase, *((case, case) if isinstance(case, str) else case))
            for phrase, cases in table.items() for case in cases]


@pytest.mark.parametrize("flags", [None, "utf8"])
def test_each_mistake_is_refused_with_its_line(lab, build, flags):
    cases = mistakes_for(flags)
    errors = Site(lab, build, flags).errors([rule for _, rule, _ in cases])
    assert not [(rule, errors.get(index)) for index, (phrase, rule, _) in enumerate(cases)
                if phrase not in errors.get(index, "")]
    assert all(text.replace("\n", "").isprintable() for text in errors.values())


def test_ordinary_rules_are_accepted(lab, build):
    assert Site(lab, build).errors(ORDINARY) == {}
    need_utf8 = [rule for cases in WITHOUT_UTF8.values() for rule, _ in cases]
    assert Site(lab, build, "utf8").errors([*ORDINARY, *need_utf8, "x[\"“”]y"]) == {}


@pytest.mark.parametrize("flags", [None, "utf8"])
def test_the_suggested_spelling_is_accepted_and_matches_the_same(lab, build, flags):
    cases = mistakes_for(flags)
    rules = [rule for _, rule, _ in cases]
    site = Site(lab, build, flags)
    escaped = [EXACT.findall(text)[0] for _, text in sorted(site.errors(rules).items())]
    assert not [rule for rule in escaped if rule.startswith(AS_WRITTEN)]
    site.start("\n".join(["#", *(AS_WRITTEN + rule for rule in rules), *escaped]))
    for part in (slice(None), slice(0, None, 2), slice(1, None, 2)):
        indices = range(len(cases))[part]
        lines = site.matched_lines("\n".join(cases[index][2] for index in indices))
        as_typed = {line - 2 for line in lines if line - 2 < len(cases)}
        as_escaped = {line - 2 - len(cases) for line in lines if line - 2 >= len(cases)}
        assert as_typed == as_escaped
        assert not [rules[index] for index in indices if index not in as_typed]


def test_a_rule_without_room_for_escapes_can_still_be_written(lab, build):
    longest = "a" * 511 + ","
    site = Site(lab, build)
    site.start(EXACT.findall(site.errors([longest])[0])[0])
    assert site.matched_lines(longest) == [1] and site.matched_lines(longest[:-1]) == []


def each_line(change):
    return "".join(change(line) + "\n" for line in EXAMPLE.splitlines())


def test_the_example_matches_alike_as_editors_save_it(lab, build):
    forms = [EXAMPLE, EXAMPLE.replace("\n", "\r\n"), EXAMPLE.replace("\n", "\r"),
             "\ufeff" + EXAMPLE, EXAMPLE.rstrip(), each_line(lambda line: line + " \t "),
             each_line(lambda line: "\t" + line), each_line(lambda line: "    " + line),
             EXAMPLE.replace("credential", "crédential").encode("cp1252")]
    site = Site(lab, build).start(EXAMPLE)
    lines = [number for number, line in enumerate(EXAMPLE.splitlines(), 1) if line[:1] not in "#"]
    assert len(lines) == 5 and site.matched_lines("an ordinary message") == []
    for form in forms:
        checked = site.check(form)
        assert (checked.returncode, checked.stderr) == (0, ""), form
        site.reload(form)
        assert site.matched_lines(SECRETS) == lines


def line_of(text):
    return EXAMPLE[:EXAMPLE.index(text)].count("\n") + 1


def replaced(old, new, phrase, encoding="utf-8"):
    """A case in which the example has `new` for `old`."""
    content = EXAMPLE.replace(old, new).encode(encoding)
    return pytest.param(content, f"secrets.rules:{line_of(old)}: ", phrase, id=phrase)


@pytest.mark.parametrize("content, where, phrase", [
    replaced("internal use", "internal\u00a0use", "no-break space"),
    replaced("# An AWS", "\u00a0\u00a0# An AWS", "no-break space"),
    replaced('"password"', "\u201cpassword\u201d", "typographic quote"),
    replaced('"password"', "&quot;password&quot;", "HTML entity"),
    replaced("-----BEGIN", "\u2014\u2013BEGIN", "typographic dash"),
    replaced("internal", "inter\u00adnal", "invisible"),
    replaced("# An AWS", "\ufeff# An AWS", "byte order mark"),
    replaced("use only", "use only  # from legal", "the comment is part"),
    replaced("key id\n", "key id\u2028", "U+2028 does not end the line"),
    replaced("key id\n", "key id\ufeff", "U+FEFF does not end the line"),
    replaced(r"\#do-not-share", "#[a-z]+-only", "# makes it a comment"),
    replaced("(?i)internal use only", "/^internal use only/i", "the delimiters"),
    replaced("use only", "use only\t# from legal", "write a tab as"),
    replaced("use only", "use only\x1b[0m", "without control characters"),
    replaced("internal use", "internal\u00a0use", "saved as UTF-8", "cp1252"),
    replaced("(?i)internal", "[:alpha:]internal", "only supported inside a class"),
    pytest.param(EXAMPLE.encode("utf-16"), "secrets.rules:1: ", "not printable UTF-8",
                 id="UTF-16"),
    pytest.param(EXAMPLE.encode("utf-16-be"), "secrets.rules:1: ", "not printable UTF-8",
                 id="UTF-16BE"),
    pytest.param(EXAMPLE.replace("\n", " "), "secrets.rules: ", "no rule", id="one line"),
    pytest.param("", "secrets.rules: ", "no rule", id="empty"),
])
def test_a_damaged_example_is_refused_with_the_cause(lab, build, content, where, phrase):
    checked = Site(lab, build).check(content)
    assert checked.returncode == 2
    assert [line for line in checked.stderr.splitlines() if where in line and phrase in line], (
        checked.stderr)
    assert checked.stderr.replace("\n", "").isprintable()


@pytest.mark.parametrize("options", [[], ["--check"], ["--elsewhere", "--check"]], ids=" ".join)
def test_a_mistake_stops_a_start_and_a_check(lab, build, options):
    site = Site(lab, build)
    site.router.namespace = lab.namespace("box")
    site.write("secret # old\n")
    ended = site.router.run(*options)
    assert ended.returncode == 2 and f"{site.file}:1: [policy secrets] " in ended.stderr
    assert "probably meant: secret\n" in ended.stderr
    assert "to keep its meaning: secret \\# old\n" in ended.stderr


@pytest.mark.parametrize("typed, text", [("/secret/i", "/secret/i"), ('\'"secret"\'', '"secret"'),
                                         ('"secret # old"', "secret # old")])
def test_an_expression_in_the_ini_file_is_examined_too(lab, build, typed, text):
    site = Site(lab, build).start("other")
    router, before = site.router, site.router.ini.read_text()

    def write(value):
        router.ini.write_text(f"{before}\n[policy one]\naction = drop\nexpression = {value}\n")
    write(typed)
    line = len(router.ini.read_text().splitlines())
    checked = router.run("--check")
    assert checked.returncode == 2
    assert f"{router.ini}:{line}: [policy one] character " in checked.stderr
    write(typed.replace(text, EXACT.findall(checked.stderr)[0]))
    router.command("reload")
    assert site.matched_lines(text) == [line] and site.matched_lines("secret") == []


def test_a_refused_reload_keeps_the_policies_and_fails_policy_test(lab, build):
    site = Site(lab, build).start("secret\n")
    for content, error in (("first\nsecret # old\n", "character 8: the comment"),
                           ("secret\n#[0-9a-f]{6}\n", "the line looks like a rule")):
        error = f"{site.file}:2: [policy secrets] {error}"
        with pytest.raises(AdminError) as refusal:
            site.reload(content)
        assert refusal.value.details[0].startswith(error)
        site.router.await_logged(error)
        rule, = site.router.command("show", "policy", "secrets")["rules"]
        assert rule["rule"] == "secret"
        tested = site.policy_test("secret")
        assert tested.returncode != 0 and error in tested.stderr and not tested.stdout
    site.reload("first\nsecret\n# [0-9a-f]{6}\n")
    assert site.matched_lines("secret") == [2]


def test_thousands_of_mistakes_do_not_flood_the_output(lab, build):
    errors = Site(lab, build).check("secret\n" + "#[0-9]\n" * 100_000).stderr
    assert errors.count("secrets.rules:") == ERRORS_MAX
    assert f"and {100_000 - ERRORS_MAX} more errors" in errors
