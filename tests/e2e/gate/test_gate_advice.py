# SPDX-License-Identifier: BSD-3-Clause
"""The advice of `check` about agents behind a gate."""
import pytest

from testkit.gate_ends import GateHost

STAYS = ("asyncio.run(posthaste.Agent(sys.argv[1], secret_file=sys.argv[2], "
         "on_state=lambda state, _: say(state)).run())")


@pytest.mark.parametrize("identity, rules, section", [
    ("open", {"capabilities": "web/*"}, "[port edge]"), ("token", {}, "[tenant web]"),
    ("token", {"capabilities": "*"}, "[tenant web]"), ("token", {"capabilities": "web/*"}, None)])
@pytest.mark.sampled
def test_check_advises_while_agents_behind_a_gate_may_offer_any_name(lab, identity, rules, section):
    secret = lab.folder / "secret"
    secret.touch(0o600)
    secret.write_text("s" * 40)
    host = GateHost(lab, [("tenant web", {"secret_file": secret, **rules})], identity=identity)

    def advice():
        checked = host.router.command("check")
        assert checked["ready"] and not any("gate" in each["code"] for each in checked["findings"])
        return [each["text"] for each in checked["advice"]
                if each["code"] == "gate_agents_unrestricted"]
    host.start_python(STAYS, "127.0.0.1", secret).await_line("registered")
    assert advice() == []
    visitor = host.start_python(STAYS, host.gate().url, secret)
    visitor.await_line("registered")
    assert [section in text for text in advice()] == [True] * bool(section)
    assert visitor.stop() == 0 and advice() == []
