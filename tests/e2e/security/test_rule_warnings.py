# SPDX-License-Identifier: BSD-3-Clause
"""Rules that do not match what they appear to match cause a warning with FILE:LINE."""
import json
import re

import pytest

from lab.laboratory import ROOT, program
from lab.namespaces import run
from lab.router import Router

EXAMPLE = (ROOT / "configs/secrets.rules").read_text(encoding="utf-8")
# One text for each rule of the example.
SECRETS = ('-----BEGIN RSA PRIVATE KEY----- AKIAIOSFODNN7EXAMPLE {"Password": "x"} '
           "Internal use only #do-not-share")
WARNINGS_MAX = 50
WARNING = re.compile(r"^.*\.rules:(\d+): warning: (.*)$", re.M)

# By a phrase of the warning: rules that match their own text, or (rule, a text that it matches).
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

    def warnings(self, rules):
        """The warning of each rule that has one, by its index."""
        found = {}
        for first in range(0, len(rules), WARNINGS_MAX):
            checked = self.check("\n".join(["#", *rules[first:first + WARNINGS_MAX]]))
            assert checked.returncode == 0, checked.stderr
            found |= {first + int(line) - 2: text for line, text in WARNING.findall(checked.stderr)}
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
        return run(self.ctl, "--socket", self.router.socket, *options, "policy", "test", message)

    def matched_lines(self, payload):
        matches = json.loads(self.policy_test(payload, "--json").stdout)["matches"]
        return sorted(int(match["where"].rpartition(":")[2]) for match in matches)


def mistakes_for(flags):
    """(phrase of the warning, rule, a text that the rule matches)"""
    table = MISTAKES if flags else MISTAKES | WITHOUT_UTF8
    return [(phrase, *((case, case) if isinstance(case, str) else case))
            for phrase, cases in table.items() for case in cases]


def with_suggested_escapes(site, rules):
    """Follows the warnings until there are none."""
    rules = list(rules)
    for _ in range(10):
        warnings = site.warnings(rules)
        if not warnings:
            return rules
        for index, text in warnings.items():
            advice = re.search(r"character (\d+): .* If it is intended, write (.+) there$", text)
            assert advice, text
            at = int(advice[1]) - 1
            end = at + (2 if rules[index][at] == "\\" else 1)
            rules[index] = rules[index][:at] + advice[2] + rules[index][end:]
    raise AssertionError(f"the escapes do not end the warnings: {warnings}")


@pytest.mark.parametrize("flags", [None, "utf8"])
def test_each_mistake_is_named_with_its_line(lab, build, flags):
    cases = mistakes_for(flags)
    warnings = Site(lab, build, flags).warnings([rule for _, rule, _ in cases])
    assert not [(rule, warnings.get(index)) for index, (phrase, rule, _) in enumerate(cases)
                if phrase not in warnings.get(index, "")]
    assert all(text.isascii() and text.isprintable() for text in warnings.values())


def test_ordinary_rules_cause_no_warning(lab, build):
    assert Site(lab, build).warnings(ORDINARY) == {}
    need_utf8 = [rule for cases in WITHOUT_UTF8.values() for rule, _ in cases]
    assert Site(lab, build, "utf8").warnings([*ORDINARY, *need_utf8, "x[\"“”]y"]) == {}


@pytest.mark.parametrize("flags", [None, "utf8"])
def test_a_suggested_escape_is_silent_and_matches_the_same(lab, build, flags):
    cases = mistakes_for(flags)
    rules = [rule for _, rule, _ in cases]
    escaped = with_suggested_escapes(Site(lab, build, flags), rules)
    site = Site(lab, build, flags)
    site.start("\n".join(["#", *rules, *escaped]))
    for part in (slice(None), slice(0, None, 2), slice(1, None, 2)):
        indices = range(len(cases))[part]
        lines = site.matched_lines("\n".join(cases[index][2] for index in indices))
        as_typed = {line - 2 for line in lines if line - 2 < len(cases)}
        as_escaped = {line - 2 - len(cases) for line in lines if line - 2 >= len(cases)}
        assert as_typed == as_escaped
        assert not [rules[index] for index in indices if index not in as_typed]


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


def replaced(old, new, phrase, status=0, encoding="utf-8"):
    """A case in which the example has `new` for `old`."""
    content = EXAMPLE.replace(old, new).encode(encoding)
    return pytest.param(content, status, f"secrets.rules:{line_of(old)}: ", phrase, id=phrase)


@pytest.mark.parametrize("content, status, where, phrase", [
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
    replaced("(?i)internal use only", "/^internal use only/i", "the delimiters", 2),
    replaced("use only", "use only\t# from legal", "write a tab as", 2),
    replaced("use only", "use only\x1b[0m", "without control characters", 2),
    replaced("internal use", "internal\u00a0use", "saved as UTF-8", 2, "cp1252"),
    replaced("(?i)internal", "[:alpha:]internal", "only supported inside a class", 2),
    pytest.param(EXAMPLE.encode("utf-16"), 2, "secrets.rules:1: ", "not printable UTF-8",
                 id="UTF-16"),
    pytest.param(EXAMPLE.encode("utf-16-be"), 2, "secrets.rules:1: ", "not printable UTF-8",
                 id="UTF-16BE"),
    pytest.param(EXAMPLE.replace("\n", " "), 2, "secrets.rules: ", "no rule", id="one line"),
])
def test_a_damaged_example_is_reported_with_the_cause(lab, build, content, status, where, phrase):
    checked = Site(lab, build).check(content)
    assert checked.returncode == status
    assert [line for line in checked.stderr.splitlines() if where in line and phrase in line], (
        checked.stderr)
    assert checked.stderr.replace("\n", "").isprintable()


@pytest.mark.parametrize("options", [["--elsewhere"], ["--strict"]], ids=" ".join)
def test_a_warning_does_not_change_the_exit_status(lab, build, options):
    checked = Site(lab, build).check("secret # old\n", *options)
    assert checked.returncode == 0 and ": ok" in checked.stdout
    assert [line for line, _ in WARNING.findall(checked.stderr)] == ["1"]


def test_an_expression_in_the_ini_file_is_examined_too(lab, build):
    router = Site(lab, build).router
    router.configure([*router.sections[:-1], ("policy one", {"expression": "/secret/i"})])
    line = router.ini.read_text().splitlines().index("expression = /secret/i") + 1
    checked = router.run("--check")
    assert checked.returncode == 0
    assert f"{router.ini}:{line}: warning: [policy one] character 1: the delim" in checked.stderr


def test_the_log_and_policy_test_follow_each_reload(lab, build):
    site = Site(lab, build).start("first\nsecret # old\n")
    site.router.await_logged(f"warning {site.file}:2: [policy secrets] character 8: the comment")
    tested = site.policy_test("secret")
    assert WARNING.findall(tested.stderr)[0][0] == "2" and "warning" not in tested.stdout.lower()
    as_json = site.policy_test("secret", "--json")
    warning, = json.loads(as_json.stdout)["warnings"]
    assert f"{warning['where']}: warning: {warning['text']}\n" == tested.stderr
    assert as_json.stderr == ""

    site.reload("first\nsecret # old\n#[0-9a-f]{6}\n")  # the rules stay the same
    site.router.await_logged(f"warning {site.file}:3: [policy secrets] the line looks like a rule")
    assert [line for line, _ in WARNING.findall(site.policy_test("secret").stderr)] == ["2", "3"]

    site.reload("first\nsecret\n# [0-9a-f]{6}\n")
    assert site.policy_test("secret").stderr == ""


def test_thousands_of_mistakes_do_not_flood_the_log(lab, build):
    site = Site(lab, build).start("secret\n" + "#[0-9]\n" * 100_000)
    site.router.await_logged(f"{site.file}:{WARNINGS_MAX + 2}: [policies] warnings left out from "
                             f"this line on: {100_000 - WARNINGS_MAX};")
    assert site.router.log_text().count("secrets.rules:") == WARNINGS_MAX + 1
