from types import SimpleNamespace

from fenceline.attach.discovery import Member, configuration_files


def test_the_copy_gets_sbd_s_drop_in_and_the_kernel_settings_of_the_next_boot():
    outputs = {
        "crm_node": "n1",
        "cibadmin": "<cib/>",
        "sbd.service.d": "[Service]",
        "sysctl.d": "net.ipv4.ip_forward=1",
    }

    def run(command, **_):
        return SimpleNamespace(ok=True, out=next((text for word, text in outputs.items() if word in command), ""))

    files = configuration_files([Member(SimpleNamespace(run=run))])
    assert files == {"cib.xml": "<cib/>", "sbd.service.d/local.conf": "[Service]", "sysctl.conf": outputs["sysctl.d"]}
