import random
import threading
from types import SimpleNamespace

from fenceline.model.load import load_topology
from fenceline.observe import register_clients
from fenceline.observe.log import EventLog


def test_a_session_keeps_its_machine_when_the_address_has_no_holder_or_another(monkeypatch):
    topology, log = load_topology("mysql-iscsi"), EventLog()
    (name, service), (first, second) = next(iter(topology.services.items())), topology.cluster_nodes
    holders = iter([first, None, second])
    monkeypatch.setattr(register_clients, "machine_at", lambda *_: next(holders))
    session = SimpleNamespace(node="192.0.2.1", write=lambda *_: None)
    thread = SimpleNamespace(session=lambda _: session, stopping=threading.Event())
    clients = register_clients.RegisterClients(None, topology, log, cluster=object())

    for _ in range(3):
        identity = {"service": name, "client": 0, "recipient": None}
        clients._operate(identity, ("192.0.2.1", service.daemon.port), iter(["write"]), random.Random(1), thread)

    assert [event.node for event in log.events() if event.kind == "register.result"] == [first] * 3
