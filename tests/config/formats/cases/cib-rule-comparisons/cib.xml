<cib validate-with="pacemaker-3.9" epoch="1" num_updates="0" admin_epoch="0">
  <configuration>
    <crm_config><cluster_property_set id="p"><nvpair id="off" name="stonith-enabled" value="false"/></cluster_property_set></crm_config>
    <nodes>
      <node id="1" uname="alpha"><instance_attributes id="n1">
        <nvpair id="n11" name="release" value="1.9"/><nvpair id="n12" name="disk" value="500"/>
        <nvpair id="n13" name="weight" value="10"/></instance_attributes></node>
      <node id="2" uname="beta"><instance_attributes id="n2"><nvpair id="n21" name="site" value="west"/>
        <nvpair id="n22" name="release" value="1.11"/><nvpair id="n23" name="weight" value="20"/></instance_attributes></node>
    </nodes>
    <resources>
      <primitive id="text" class="ocf" provider="heartbeat" type="IPaddr2">
        <instance_attributes id="text-i"><nvpair id="text-ip" name="ip" value="192.168.50.200"/></instance_attributes>
        <operations><op id="text-m" name="monitor" interval="10s"/></operations>
      </primitive>
      <primitive id="version" class="ocf" provider="heartbeat" type="IPaddr2">
        <instance_attributes id="version-i"><nvpair id="version-ip" name="ip" value="192.168.50.201"/></instance_attributes>
        <operations><op id="version-m" name="monitor" interval="10s"/></operations>
      </primitive>
      <primitive id="missing" class="ocf" provider="heartbeat" type="IPaddr2">
        <instance_attributes id="missing-i"><nvpair id="missing-ip" name="ip" value="192.168.50.202"/></instance_attributes>
        <operations><op id="missing-m" name="monitor" interval="10s"/></operations>
      </primitive>
      <primitive id="kind" class="ocf" provider="heartbeat" type="IPaddr2">
        <instance_attributes id="kind-i"><nvpair id="kind-ip" name="ip" value="192.168.50.203"/></instance_attributes>
        <operations><op id="kind-m" name="monitor" interval="10s"/></operations>
      </primitive>
      <primitive id="weighed" class="ocf" provider="heartbeat" type="IPaddr2">
        <instance_attributes id="weighed-i"><nvpair id="weighed-ip" name="ip" value="192.168.50.204"/></instance_attributes>
        <operations><op id="weighed-m" name="monitor" interval="10s"/></operations>
      </primitive>
      <primitive id="parameter" class="ocf" provider="heartbeat" type="IPaddr2">
        <instance_attributes id="parameter-i"><nvpair id="parameter-ip" name="ip" value="192.168.50.205"/></instance_attributes>
        <operations><op id="parameter-m" name="monitor" interval="10s"/></operations>
      </primitive>
    </resources>
    <constraints>
      <rsc_location id="l1" rsc="text"><rule id="r1" score="100">
        <expression id="e1" attribute="site" operation="eq" value="West"/></rule></rsc_location>
      <rsc_location id="l2" rsc="version"><rule id="r2" score="-INFINITY">
        <expression id="e2" attribute="release" operation="lt" value="1.10" type="version"/></rule></rsc_location>
      <rsc_location id="l3" rsc="missing"><rule id="r3" score="-INFINITY">
        <expression id="e3" attribute="disk" operation="lt" value="100"/></rule></rsc_location>
      <rsc_location id="l4" rsc="kind"><rule id="r4" score="-INFINITY">
        <expression id="e4" attribute="#kind" operation="eq" value="remote"/></rule></rsc_location>
      <rsc_location id="l5" rsc="weighed"><rule id="r5" score-attribute="weight">
        <expression id="e5" attribute="weight" operation="defined"/></rule></rsc_location>
      <rsc_location id="l6" rsc="parameter"><rule id="r6" score="100">
        <expression id="e6" attribute="site" operation="eq" value="ip" value-source="param"/></rule></rsc_location>
    </constraints>
  </configuration>
</cib>
