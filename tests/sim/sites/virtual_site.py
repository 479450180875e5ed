# SPDX-License-Identifier: BSD-3-Clause
"""The site of tools/lab/site.py in a virtual laboratory, with the faults that only it can have."""
from __future__ import annotations

from functools import partial
from typing import Any

from lab.router import af_packet
from lab.site import Site
from lab.site_faults import Fault, Faults

from .laboratory import VirtualLaboratory

SYNC_SECONDS = 0.0005  # of a sound disk


class VirtualFaults(Faults):
    _site: Any

    def nat_rebinding(self) -> Fault:
        self._site.gateway.set(forget_translations=True)
        return Fault()

    def impair(self, port: str, **effects: float) -> Fault:
        """The link at a bridge port gets loss, copies, delay or jitter, in both directions."""
        bridges, name = self._site.switch.space, f"impaired{next(self._numbers)}"
        for way in ("source", "to"):
            bridges.add_filter(name, **{way: port}, **effects)
        return Fault(partial(bridges.remove_filter, name))

    def slow_disk(self, number: int, sync_seconds: float) -> Fault:
        host = self._site.routers[number].namespace
        host.set(sync_time=sync_seconds)
        return Fault(partial(host.set, sync_time=SYNC_SECONDS))

    def full_disk(self, number: int) -> Fault:
        host = self._site.routers[number].namespace
        host.set(disk_full=True)
        return Fault(partial(host.set, disk_full=False))

    def cut_power(self, number: int) -> Fault:
        """A router's host falls silent. It loses its run folder, and some unsynced sectors."""
        router = self._site.routers[number]
        router.namespace.set(power=False)
        for path in {*router.folder.iterdir()} - {router.ini}:
            path.unlink()
        return Fault(partial(router.namespace.set, power=True), router.start)


class VirtualSite(Site):
    """A rack has two fabrics, but no bonds."""
    faults_kind = VirtualFaults
    faults: VirtualFaults
    lab: VirtualLaboratory
    routers: dict[int, Any]

    def sections(self, number: int) -> list[tuple[str, dict[str, Any]]]:
        sections = super().sections(number)
        edge = dict(sections)["port edge"]
        if edge.pop("bond", None):
            del edge["members"]
            edge["device"] = af_packet("edge")
        return sections
