<cib validate-with="pacemaker-3.9" epoch="1" num_updates="0" admin_epoch="0">
  <configuration>
    <crm_config><cluster_property_set id="p">
      <nvpair id="p-stonith_enabled" name="stonith-enabled" value="true"/>
      <nvpair id="p-no_quorum_policy" name="no-quorum-policy" value="ignore"/>
    </cluster_property_set></crm_config>
    <nodes><node id="1" uname="alpha"/><node id="2" uname="beta"/></nodes>
    <resources>
      <group id="fencing">
        <primitive id="f1" class="stonith" type="fence_ipmilan">
          <instance_attributes id="f1-ia"><nvpair id="f1-ip" name="ip" value="10.0.0.9"/><nvpair id="f1-h" name="pcmk_host_list" value="alpha"/></instance_attributes>
          <operations><op id="f1-mon" name="monitor" interval="60s"/></operations>
        </primitive>
        <primitive id="f2" class="stonith" type="fence_ipmilan">
          <instance_attributes id="f2-ia"><nvpair id="f2-ip" name="ip" value="10.0.0.9"/><nvpair id="f2-h" name="pcmk_host_list" value="beta"/></instance_attributes>
          <operations><op id="f2-mon" name="monitor" interval="60s"/></operations>
        </primitive>
      </group>
      <primitive id="vip" class="ocf" provider="heartbeat" type="IPaddr2">
        <instance_attributes id="vip-ia"><nvpair id="vip-ip" name="ip" value="192.168.50.200"/></instance_attributes>
        <operations><op id="vip-mon" name="monitor" interval="10s"/></operations>
      </primitive>
    </resources>
    <constraints>
      <rsc_location id="l1" rsc="fencing" node="alpha" score="100"/>
    </constraints>
  </configuration>
</cib>
