# SPDX-License-Identifier: BSD-3-Clause
"""Content policies of the routers, and a history in which some messages match them."""
import itertools

from .calls import Call
from .history import JOB, LONG, SECONDS, History

DROPPED, DIVERTED, SCAN = b"<dropped>", b"<diverted>", "scan"
POLICIES = {"policy dropped": {"expression": DROPPED.decode(), "action": "drop", "ports": "edge"},
            "policy diverted": {"expression": DIVERTED.decode(), "action": "redirect",
                                "redirect": SCAN, "ports": "edge"}}


class Policies:
    def __init__(self, cluster):
        self.cluster, self.errors = cluster, cluster.errors
        self._editions = itertools.count()
        self.reload()

    def reload(self):
        """One expression changes, so the routers lose their searches of long messages."""
        other = {"expression": f"<edition {next(self._editions)}>", "action": "drop"}
        self.cluster.reload({**POLICIES, "policy other": other, "policies": {"messages_mb": 16}})

    def remove(self):
        self.cluster.reload(dict.fromkeys((*POLICIES, "policy other")))


class PolicedHistory(History):
    """Without `faults`, only the links are bad, and each outcome is certain."""

    def __init__(self, seed, core, process=None, faults=True):
        self.faults = faults
        super().__init__(seed, core, process)
        self.policies = Policies(self.world.cluster)
        self.world.script.struck_max = self.random.choice((63, 63, 63, 1, 0))
        self.scanner = self._start([SCAN])
        for link in self.scanner.up, self.scanner.down:
            link.loss, link.jitter = self.steady.up.loss, self.steady.up.jitter
        for caller in self.callers:
            caller.call = self._planting(caller.call)
        for _ in range(3):
            self.clock.after(self.random.uniform(0, SECONDS), self._dense_burst)
        for _ in range(6 * faults):
            self.clock.after(self.random.uniform(0, SECONDS), self.policies.reload)

    def _fault(self):
        if self.faults:
            super()._fault()

    def _planting(self, call_of_process):
        def plant(call):
            random = self.random
            if call.size >= 100 and call.to != "mistyped" and random.random() < 0.1 and \
                    self.scanner.registered_at < self.clock.now:
                call.text = random.choice((DROPPED, DIVERTED))
                call.text_at = random.choice((8, call.size, random.randrange(8, call.size)))
            return call_of_process(call)
        return plant

    def _dense_burst(self):
        choice = self.random.choice
        caller, to = choice(self.callers), choice((JOB, self.steady.id, self.steady.id))
        conversation = choice((None, 1))
        for _ in range(500 if (to, conversation) == (JOB, None) else 80):
            caller.call(Call(to, choice((100, 100, 400)), is_request=False, timeout=LONG,
                             conversation=conversation))

    def check(self):
        for check in self.check_verdicts, self.check_errors, self.check_timeouts, self.check_memory:
            check()
        self.matched = [call for call in self.world.calls if call.text]
        self.world.calls = [call for call in self.world.calls if not call.text]
        for check in self.check_order, self.check_once, self.check_progress:
            check()

    def check_verdicts(self):
        for call in self.world.calls:
            takers = [process for _, process in call.begun]
            allowed = {b"": self.providers, DROPPED: [], DIVERTED: [self.scanner]}[call.text]
            assert all(each in allowed for each in takers), f"{call} has passed its policy"
            if self.faults or call.outcome == "cancelled" or call.timeout not in (LONG, None):
                continue
            if call.text == DIVERTED and self._retries_of(call):
                assert len(takers) == 1, f"{call} was not redirected once"
                expected = "ok" if call.failure is None else "Failed"
                assert call.outcome in (expected, "some failed"), \
                    f"{call} ended with {call.outcome}"
            elif call.text == DROPPED and call.timeout:
                # A pack that goes apart may have had a verdict on its way.
                outcomes = ("Refused", "Gone")[:1 + (not self.world.script.struck_max)]
                assert call.outcome in outcomes, f"{call} has ended with {call.outcome}"
