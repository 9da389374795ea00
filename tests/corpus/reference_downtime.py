"""Downtime from the raw client events, as a check on the judge. It imports nothing from Fenceline.

The method differs from the judge's on purpose. The judge looks for gaps between good replies. Here each request stands
for the time until its client sends the next one, and that time is down if the request failed or took over a second.

    python tests/corpus/reference_downtime.py RUN_FOLDER/events.jsonl
"""

import json
import sys
from collections import defaultdict
from itertools import pairwise

SECOND = 10**9


def down_intervals(events: list[dict]) -> dict[str, list[tuple[int, int]]]:
    """Return for each service the disjoint (start, end) in nanoseconds in which its reads or its writes failed."""
    ready = min((event["t_ns"] for event in events if event["kind"] == "ready"), default=2**62)
    end = min((event["t_ns"] for event in events if event["kind"] == "scenario.end"), default=2**62)
    clients = defaultdict(lambda: defaultdict(list))
    for event in events:
        data = event["data"]
        if event["kind"] in ("reply", "append") and ready < data["sent_ns"] <= end:
            has_failed = not data["ok"] or event["t_ns"] - data["sent_ns"] > SECOND
            clients[data["service"], event["kind"]][data.get("recipient")].append((data["sent_ns"], has_failed))
    down = defaultdict(list)
    for (service, _), by_address in clients.items():
        failed = [
            (sent, next_sent)
            for requests in by_address.values()
            for (sent, has_failed), (next_sent, _) in pairwise(sorted(requests))
            if has_failed
        ]
        down[service] += covered(failed, times=len(by_address))  # a client may use any address of the service
    return {service: covered(intervals, times=1) for service, intervals in down.items()}


def covered(intervals: list[tuple[int, int]], times: int) -> list[tuple[int, int]]:
    """Return the times that lie in at least ``times`` of ``intervals``."""
    edges = sorted(edge for start, end in intervals for edge in ((start, 1), (end, -1)))
    result, depth = [], 0
    for (start, change), (end, _) in pairwise(edges):
        depth += change
        if depth >= times and end > start:
            result.append((result.pop()[0] if result and result[-1][1] == start else start, end))
    return result


def seconds(intervals: list[tuple[int, int]], since: int = 0, until: int = 2**62) -> float:
    """Return the length of the disjoint ``intervals`` between ``since`` and ``until``."""
    return sum(max(min(end, until) - max(start, since), 0) for start, end in intervals) / SECOND


if __name__ == "__main__":
    with open(sys.argv[1]) as log:
        for name, intervals in down_intervals([json.loads(line) for line in log]).items():
            print(f"{name}: down for {seconds(intervals):.3f} s")
