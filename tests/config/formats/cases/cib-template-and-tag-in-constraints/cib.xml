<cib validate-with="pacemaker-3.9" epoch="1" num_updates="0" admin_epoch="0">
  <configuration>
    <crm_config><cluster_property_set id="p">
      <nvpair id="p-stonith_enabled" name="stonith-enabled" value="false"/>
      <nvpair id="p-no_quorum_policy" name="no-quorum-policy" value="ignore"/>
    </cluster_property_set></crm_config>
    <nodes><node id="1" uname="alpha"/><node id="2" uname="beta"/></nodes>
    <resources>
      <template id="address" class="ocf" provider="heartbeat" type="IPaddr2">
        <operations><op id="address-mon" name="monitor" interval="10s"/></operations>
      </template>
      <primitive id="a" template="address">
        <instance_attributes id="a-ia"><nvpair id="a-ip" name="ip" value="192.168.50.200"/></instance_attributes>
      </primitive>
      <primitive id="b" template="address">
        <instance_attributes id="b-ia"><nvpair id="b-ip" name="ip" value="192.168.50.201"/></instance_attributes>
      </primitive>
      <primitive id="c" class="ocf" provider="heartbeat" type="IPaddr2">
        <instance_attributes id="c-ia"><nvpair id="c-ip" name="ip" value="192.168.50.202"/></instance_attributes>
        <operations><op id="c-mon" name="monitor" interval="10s"/></operations>
      </primitive>
    </resources>
    <constraints>
      <rsc_location id="l1" rsc="address" node="beta" score="100"/>
      <rsc_order id="o1" first="both" then="c"/>
    </constraints>
    <tags><tag id="both"><obj_ref id="a"/><obj_ref id="b"/></tag></tags>
  </configuration>
</cib>
