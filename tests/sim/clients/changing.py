# SPDX-License-Identifier: BSD-3-Clause
"""A history in which agents start late and finish, while others wait for them and gather."""
from .calls import Call, data_of
from .history import JOB, LONG, SECONDS, SLACK, History
from .processes import LOOK_SECONDS

LATE = "late"
HEADERS = {"number": "1", "text": "ä b"}


class ChangingHistory(History):
    def __init__(self, seed, core, process=None):
        super().__init__(seed, core, process)
        random = self.random
        self.asker, self.leaver = self._start_c(), self._start_c()
        self.late = None  # the provider of LATE
        self.deadlines = {}  # of the processes that finish
        self.providers.append(provider := self._start_c([JOB]))
        self.clock.after(random.uniform(1, SECONDS), self._start_late)
        for process in self.leaver, provider:
            process.later(random.uniform(SECONDS / 2, SECONDS), self._finish, process)
        for step in (self._gather, self._wait, self._send_with_headers) * 6:
            self.clock.after(random.uniform(0.5, SECONDS), step)

    def _start_c(self, offers=()):
        process = self.world.start(offers, delay=self.random.choice((0.0001, 0.005)))
        process.up.loss = process.down.loss = self.steady.up.loss
        if self.random.random() < 0.5:
            process.core.serve_a_binding()
        return process

    def _start_late(self):
        self.late = self._start([LATE])

    def _caller(self):
        return self.asker if self.leaver in self.deadlines else \
            self.random.choice((self.asker, self.leaver))

    def _gather(self, caller=None):
        choice, caller = self.random.choice, caller or self._caller()
        call = caller.call(Call(JOB, choice((8, 3_000)), gathers=True, work=choice((0, 0.02, 1.5)),
                                timeout=choice((LONG, LONG, 0.3)), headers=choice(({}, HEADERS))))
        if self.random.random() < 0.3:
            caller.later(choice((0, 0.001, 0.02)), caller.cancel, call)

    def _wait(self):
        choice, caller = self.random.choice, self._caller()
        conversation = choice((None, 1))
        for _ in range(choice((1, 3, 12))):
            caller.call(Call(LATE, choice((8, 3_000)), is_request=choice((False, True)),
                             waits=choice((False, True, True)), conversation=conversation,
                             timeout=choice((LONG, LONG, 0.3)), headers=choice(({}, HEADERS))))

    def _send_with_headers(self, caller=None):
        choice, caller = self.random.choice, caller or self._caller()
        to = choice((JOB, self.steady.id))
        for _ in range(choice((1, 20))):
            caller.call(Call(to, choice((8, 8, 1_392, 20_000)), is_request=False, timeout=LONG,
                             conversation=choice((None, 1, 2)), headers=choice(({}, HEADERS))))

    def _finish(self, process):
        if process is self.leaver:
            self._send_with_headers(process)
            self._gather(process)
            process.call(Call(self.steady.id, work=1.5, timeout=LONG))  # outlasts the close
        timeout = self.random.choice((0, 0.01, 2, LONG))
        process.core.finish(timeout, self.clock.now)
        process.gone_at = min(process.gone_at, self.clock.now)
        self.deadlines[process] = self.clock.now + timeout + SLACK
        process.later(timeout + SLACK, self._expect_ended, process)

    @staticmethod
    def _expect_ended(process):
        assert process.core.has_ended(), "an agent has not finished in time"

    def check(self):
        calls = self.all_calls = self.world.calls
        for check in (self.check_errors, self.check_timeouts, self.check_gatherings,
                      self.check_waiting, self.check_finishing, self.check_memory):
            check()
        self.providers.append(self.late)
        self.world.calls = [call for call in calls if not call.gathers]
        self.check_order()
        self.check_once()
        self.world.calls = [call for call in self.world.calls
                            if call.to != LATE and call.outcome != "Closed"]
        self.check_progress()

    def check_errors(self):
        calls = self.world.calls
        self.world.calls = [call for call in calls if not call.gathers]
        super().check_errors()
        self.world.calls = calls

    def check_gatherings(self):
        for call in (call for call in self.world.calls if call.gathers and call.outcome == "ok"):
            takers = [process.id for _, process in call.begun]
            assert len({process for _, process in call.begun}) == len(takers), f"{call} came twice"
            assert set(takers) <= set(call.results), f"{call} lacks a result"
            for provider, (outcome, more) in call.results.items():
                if outcome == "ok":
                    assert provider in takers and more == (data_of(call.number, 8), call.headers), \
                        f"a wrong answer to {call}"
                assert more is not False or provider not in takers, f"{call} was delivered"
                assert more is not True or provider in takers, f"{call} was not delivered"
            if call.timeout == LONG and call.process is self.asker and not self.had_silence and \
                    not self.steady.lapsed:
                outcomes = ("ok", "Failed") if self.steady.queue_timeout else ("ok",)
                assert call.results[self.steady.id][0] in outcomes, \
                    f"{call} has left out a provider"

    def check_waiting(self):
        for call in (call for call in self.world.calls if call.waits and call.outcome != "ok"):
            has_failed = call.outcome == "Rejected" or \
                call.outcome == "Failed" and call.failure is not None
            if call.to == LATE and call.outcome != "Closed" and not has_failed and \
                    not self.late.lapsed:
                assert call.timeout != LONG, f"{call} has ended with {call.outcome}"
                assert call.ended_at >= call.started_at + call.timeout - SLACK, \
                    f"{call} has not waited"

    def check_finishing(self):
        deadline = self.deadlines[self.leaver]
        for call in self.world.calls:
            if call.process is self.leaver:
                assert call.ended_at <= deadline + LOOK_SECONDS * bool(call.parts), \
                    f"{call} has outlasted its agent"
            if call.outcome == "Closed":
                assert call.process is self.leaver
                assert call.is_request or call.ended_at >= deadline - 2 * SLACK, \
                    f"{call} was given up early"
