<cib validate-with="pacemaker-3.9" epoch="1" num_updates="0" admin_epoch="0">
  <configuration>
    <crm_config><cluster_property_set id="p">
      <nvpair id="p-stonith_enabled" name="stonith-enabled" value="false"/>
      <nvpair id="p-no_quorum_policy" name="no-quorum-policy" value="ignore"/>
    </cluster_property_set></crm_config>
    <nodes><node id="1" uname="alpha"/><node id="2" uname="beta"/></nodes>
    <resources>
      <primitive id="a" class="ocf" provider="heartbeat" type="IPaddr2">
        <instance_attributes id="a-ia"><nvpair id="a-ip" name="ip" value="192.168.50.200"/></instance_attributes>
        <operations><op id="a-mon" name="monitor" interval="10s"/></operations>
      </primitive>
      <primitive id="b" class="ocf" provider="heartbeat" type="IPaddr2">
        <instance_attributes id="b-ia"><nvpair id="b-ip" name="ip" value="192.168.50.201"/></instance_attributes>
        <operations><op id="b-mon" name="monitor" interval="10s"/></operations>
      </primitive>
      <primitive id="c" class="ocf" provider="heartbeat" type="IPaddr2">
        <instance_attributes id="c-ia"><nvpair id="c-ip" name="ip" value="192.168.50.202"/></instance_attributes>
        <operations><op id="c-mon" name="monitor" interval="10s"/></operations>
      </primitive>
    </resources>
    <constraints>
      <rsc_colocation id="c1" score="-INFINITY"><resource_set id="s1" sequential="false"><resource_ref id="a"/><resource_ref id="b"/></resource_set></rsc_colocation>
      <rsc_colocation id="c2" score="-INFINITY"><resource_set id="s2" sequential="false"><resource_ref id="a"/><resource_ref id="b"/></resource_set><resource_set id="s3"><resource_ref id="c"/></resource_set></rsc_colocation>
    </constraints>
  </configuration>
</cib>
