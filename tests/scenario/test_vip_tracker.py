"""Finding the node that served a reply."""

from fenceline.model.load import load_topology
from fenceline.observe.log import EventLog
from fenceline.scenario.vip_tracker import responders


def test_a_reply_without_a_name_is_attributed_to_the_holder_of_the_vip():
    service, log = load_topology("web-iscsi").services["web"], EventLog()
    responder = responders(log, service)
    address = {"ip": str(service.vip.address), "present": True}
    log.record("guest", "node-01", "address", address, t_ns=10)
    log.record("machine", "node-01", "power.off", t_ns=20)
    log.record("guest", "node-02", "address", address, t_ns=30)

    def served(sent_ns, name=None):
        return responder(log.record("client", None, "reply", {"ok": True, "sender": name, "sent_ns": sent_ns}))

    assert [served(15), served(25), served(35)] == ["node-01", None, "node-02"]
    assert served(35, "node-01") == "node-01"
