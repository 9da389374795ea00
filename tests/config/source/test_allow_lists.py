"""What may be passed to crmsh."""

import pytest

from fenceline.config.source.allow_lists import crm_rejection_reason


@pytest.mark.parametrize(
    ("xml", "reason"),
    [
        ('<primitive id="a" class="ocf" provider="heartbeat" type="Dummy"/>', ""),
        ('<primitive id="a" class="ocf" provider="heartbeat" type="$(true)"/>', "its XML has shell syntax"),
        ('<primitive id="a" class="ocf" provider="../../tmp" type="Dummy"/>', "its XML is malformed, or has an agent"),
        ('<primitive id="a"', "its XML is malformed, or has an agent"),
    ],
)
def test_an_xml_statement_must_be_well_formed_and_name_a_plain_agent(xml, reason):
    given = crm_rejection_reason(f"xml {xml}")
    assert given.startswith(reason) and bool(given) == bool(reason)
