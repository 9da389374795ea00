"""What test_input_files.py shares with other tests."""

CIB = """\
<cib epoch="3"><configuration><nodes><node id="1" uname="one"/><node id="2" uname="two"/></nodes><resources>
<primitive id="ip" class="ocf" provider="heartbeat" type="IPaddr2"><instance_attributes id="ia">
<nvpair id="nv" name="ip" value="10.1.4.80"/></instance_attributes></primitive></resources></configuration></cib>
"""
