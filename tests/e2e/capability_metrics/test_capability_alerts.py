# SPDX-License-Identifier: BSD-3-Clause
"""The capability alerts and the manual's autoscaler query, on the series of several routers."""
import pytest

from e2e.capability_metrics.promtool import FIRING, assert_firing, assert_query
from testkit.page import MANUAL, code_blocks

pytestmark = pytest.mark.slow


def series(metric, capability, *routers):
    return {f'posthaste_capability_{metric}{{job="posthaste",instance="r{number}",kind="name",'
            f'capability="{capability}"}}': values for number, values in enumerate(routers)}


def four_replicas(capability, per_minute, percent, until=90):
    """Each has its own router. The first fails `percent` of its requests until that minute."""
    completed = [minute * per_minute // 4 for minute in range(91)]
    failed = [min(count, completed[until]) * percent // 100 for count in completed]
    return (series("requests_completed_total", capability, *[" ".join(map(str, completed))] * 4)
            | series("requests_failed_total", capability, " ".join(map(str, failed)),
                     *["0x90"] * 3))


def test_no_providers_needs_a_listed_name_that_no_router_serves(tmp_path):
    given = {}
    for name, listed, providers in (("gone", 1, "1x5 0x5"), ("elsewhere", 1, "1x10"),
                                    ("unlisted", 0, "0x10"), ("restarting", 1, "1x9 0")):
        given |= series("listed", name, f"{listed}x10", "0x10")
        given |= series("providers", name, "0x10", providers)
    assert_firing(tmp_path, given, 10, "NoProviders", "gone")


@pytest.mark.parametrize("per_minute, minute", [(60_000, 3), (60, 3), (6, 10), (1, 40), (1, 87)])
def test_error_ratio_fires_if_one_of_four_replicas_fails_40_percent(tmp_path, per_minute, minute):
    given = (four_replicas("bad", per_minute, 40) | four_replicas("fair", per_minute, 12)
             | four_replicas("idle", 0, 0))
    assert_firing(tmp_path, given, minute, "ErrorRatio", "bad")


def test_error_ratio_ignores_an_isolated_failure_and_resolves_after_a_fix(tmp_path):
    given = (four_replicas("fixed", 600, 100, until=20)
             | series("requests_completed_total", "once", "0x16 1x20")
             | series("requests_failed_total", "once", "0x16 1x20"))
    assert_firing(tmp_path, given, 20, "ErrorRatio", "fixed")
    assert_firing(tmp_path, given, 26, "ErrorRatio")


def test_backlog_is_relative_to_throughput_and_ignores_bursts(tmp_path):
    given = {}
    for name, queued, per_minute in (("slow", "20x15", 60), ("stuck", "1x15", 0),
                                     ("fast", "20x15", 60_000), ("burst", "0x12 500x2", 60),
                                     ("idle", "0x15", 0)):
        given |= series("requests_queued", name, queued, "0x15")
        given |= series("requests_completed_total", name, *[f"0+{per_minute}x15"] * 2)
    assert_firing(tmp_path, given, 15, "Backlog", "slow", "stuck")


def test_timeouts_fire_for_a_pool_that_completes_nothing(tmp_path):
    given = {}
    for name, expired, completed in (("hung", 20, 0), ("rare", 10, 600), ("idle", 0, 0)):
        given |= series("requests_expired_total", name, f"0+{expired}x9")
        given |= series("requests_completed_total", name, f"0+{completed}x9")
    assert_firing(tmp_path, given, 8, "Timeouts", "hung")


def test_rejections_fire_for_a_lasting_overload(tmp_path):
    given = {}
    for name, rejected, completed in (("overloaded", 200, 600), ("rare", 10, 600), ("idle", 0, 0)):
        given |= series("requests_rejected_total", name, f"0+{rejected}x9")
        given |= series("requests_completed_total", name, f"0+{completed}x9")
    assert_firing(tmp_path, given, 8, "Rejections", "overloaded")


def test_cancellations_fire_for_stalled_streams_but_not_for_a_fifth_of_the_users(tmp_path):
    given = {}
    for name, cancelled, completed in (("stalled", 60, 60), ("chat", 120, 600), ("rare", 1, 1)):
        given |= series("requests_cancelled_total", name, f"0+{cancelled}x9")
        given |= series("requests_completed_total", name, f"0+{completed}x9")
    assert_firing(tmp_path, given, 8, "Cancellations", "stalled")


LASTING, ROLLING = "0+6x12", ("0 9x11", "0x3 9x8", "0x6 9x5")
DROPS = 'port_dropped_frames_total{reason="%s",'


@pytest.mark.parametrize("given, alert", [
    ({'advice{code="gate_agents_unrestricted",': ["1x12"]}, "SecurityGap"),
    ({'advice{code="settings_differ",': ["0x6 1x2 0x3"]}, None),
    ({'refusals_total{cause="unknown_secret",': [LASTING]}, "AgentsRefused"),
    ({'refusals_total{cause="draining",': [LASTING]}, None),
    ({DROPS % "access": [LASTING]}, "MessagesRejected"),
    ({DROPS % "rate_limited": [LASTING]}, "MessagesRejected"),
    ({DROPS % "bad_tag": ROLLING, DROPS % "no_provider": ROLLING,
      "harmless_capability_drops_total{": ["0x12"] * 3}, None),
    ({DROPS % "no_provider": [LASTING], "harmless_capability_drops_total{": ["0x12"]},
     "CallsWithoutProvider"),
    ({DROPS % "unknown_capability": [LASTING], "harmless_capability_drops_total{": [LASTING]},
     None),
    ({"crashed_providers_total{": [LASTING]}, "ProvidersCrash"),
    ({"crashed_providers_total{": ["0x3 1x9"]}, None),
    ({DROPS % "unknown_capability": [LASTING], "harmless_capability_drops_total{": ["0+3x12"]},
     "CallsWithoutProvider")])
def test_router_alerts_fire_only_while_something_keeps_failing(tmp_path, given, alert):
    all_series = {f'posthaste_{start}job="posthaste",instance="r{number}"}}': values
                  for start, routers in given.items() for number, values in enumerate(routers)}
    assert_query(tmp_path, all_series, 8, FIRING,
                 {f'{{alertname="Posthaste{alert}"}}': 1} if alert else {})


def test_a_dead_gate_raises_an_alert(tmp_path):
    assert_query(tmp_path, {'up{job="posthaste-gate"}': "1 0x3"}, 3, FIRING,
                 {'{alertname="PosthasteGateDown"}': 1})


def test_the_autoscaler_query_sums_one_capability_over_the_cluster(tmp_path):
    (query,) = code_blocks(MANUAL / "operating.md", "autoscaler")
    given = {}
    for name in ("vision/ocr", "another"):
        given |= series("requests_queued", name, "1", "2")
        given |= series("requests_running", name, "4", "8")
    assert_query(tmp_path, given, 0, query, {"{}": 15})
