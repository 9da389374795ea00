<cib validate-with="pacemaker-3.9" epoch="1" num_updates="0" admin_epoch="0">
  <configuration>
    <crm_config><cluster_property_set id="p"><nvpair id="off" name="stonith-enabled" value="false"/></cluster_property_set></crm_config>
    <nodes>
      <node id="1" uname="alpha"/><node id="2" uname="beta"/>
    </nodes>
    <resources>
      <primitive id="asked" class="ocf" provider="heartbeat" type="IPaddr2">
        <instance_attributes id="asked-i"><nvpair id="asked-ip" name="ip" value="192.168.50.200"/></instance_attributes>
        <operations><op id="asked-m" name="monitor" interval="10s"/></operations>
      </primitive>
      <primitive id="one" class="ocf" provider="heartbeat" type="IPaddr2">
        <instance_attributes id="one-i"><nvpair id="one-ip" name="ip" value="192.168.50.201"/></instance_attributes>
        <operations><op id="one-m" name="monitor" interval="10s"/></operations>
      </primitive>
      <primitive id="two" class="ocf" provider="heartbeat" type="IPaddr2">
        <instance_attributes id="two-i"><nvpair id="two-ip" name="ip" value="192.168.50.202"/></instance_attributes>
        <operations><op id="two-m" name="monitor" interval="10s"/></operations>
      </primitive>
      <primitive id="other" class="ocf" provider="heartbeat" type="IPaddr2">
        <instance_attributes id="other-i"><nvpair id="other-ip" name="ip" value="192.168.50.203"/></instance_attributes>
        <operations><op id="other-m" name="monitor" interval="10s"/></operations>
      </primitive>
    </resources>
    <constraints>
      <rsc_location id="l1" rsc="asked" node="alpha" score="0" resource-discovery="exclusive"/>
      <rsc_location id="l2" node="beta" score="50">
        <resource_set id="s1"><resource_ref id="one"/></resource_set>
        <resource_set id="s2" score="-10"><resource_ref id="two"/></resource_set>
      </rsc_location>
      <rsc_location id="l3" rsc="two" node="beta" score="10" role="Unpromoted"/>
      <rsc_location id="l4" rsc-pattern="!^(asked|one|two)$" node="beta" score="-INFINITY"/>
    </constraints>
    <rsc_defaults><meta_attributes id="r"><nvpair id="r1" name="resource-stickiness" value="1"/></meta_attributes></rsc_defaults>
  </configuration>
</cib>
