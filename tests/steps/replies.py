"""A client's reply, for tests with a fake cluster."""

from __future__ import annotations


def reply(context, node: str | None, kind: str = "reply") -> None:
    context.run.log.record(
        "client",
        node,
        kind,
        {
            "service": "web",
            "ok": node is not None,
            "sender": node,
            "sent_ns": context.clock.now_ns(),
            "status": 200,
            "error": "refused",
        },
    )
