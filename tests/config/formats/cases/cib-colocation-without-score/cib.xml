<cib validate-with="pacemaker-3.7" epoch="1" num_updates="0" admin_epoch="0">
  <configuration>
    <crm_config/>
    <nodes><node id="1" uname="alpha"/><node id="2" uname="beta"/></nodes>
    <resources>
      <primitive id="one" class="ocf" provider="heartbeat" type="IPaddr2">
        <instance_attributes id="one-ia"><nvpair id="one-ip" name="ip" value="192.168.50.200"/></instance_attributes>
        <operations><op id="one-mon" name="monitor" interval="10s"/></operations>
      </primitive>
      <primitive id="two" class="ocf" provider="heartbeat" type="IPaddr2">
        <instance_attributes id="two-ia"><nvpair id="two-ip" name="ip" value="192.168.50.201"/></instance_attributes>
        <operations><op id="two-mon" name="monitor" interval="10s"/></operations>
      </primitive>
      <primitive id="st" class="stonith" type="fence_dummy"/>
    </resources>
    <constraints>
      <rsc_colocation id="c1" rsc="two" with-rsc="one"/>
    </constraints>
    <rsc_defaults><meta_attributes id="r">
      <nvpair id="r1" name="migration-threshold" value="0"/>
    </meta_attributes></rsc_defaults>
  </configuration>
</cib>
