<cib epoch="4" num_updates="3" admin_epoch="0" validate-with="pacemaker-1.0" crm_feature_set="3.0.1" have-quorum="1" cib-last-written="Thu Aug  9 12:40:14 2012" dc-uuid="n1">
  <configuration>
    <crm_config><cluster_property_set id="cib-bootstrap-options">
      <nvpair id="cib-bootstrap-options-dc-version" name="dc-version" value="1.0.9"/>
      <nvpair id="cib-bootstrap-options-expected-quorum-votes" name="expected-quorum-votes" value="2"/>
      <nvpair id="cib-bootstrap-options-stonith-enabled" name="stonith-enabled" value="true"/>
      <nvpair id="cib-bootstrap-options-no-quorum-policy" name="no-quorum-policy" value="ignore"/>
    </cluster_property_set></crm_config>
    <nodes><node id="n1" uname="n1" type="normal"/><node id="n2" uname="n2" type="normal"/></nodes>
    <resources>
      <clone id="fencing"><meta_attributes id="fm"><nvpair id="fm1" name="clone-max" value="2"/></meta_attributes>
      <primitive class="stonith" id="st" type="external/riloe"><instance_attributes id="st-ia"><nvpair id="st1" name="hostlist" value="n1 n2"/></instance_attributes><operations><op id="stm" name="monitor" interval="15s" timeout="15s"/></operations></primitive></clone>
      <master id="ms0"><meta_attributes id="ms0-m"><nvpair id="ms0-1" name="notify" value="true"/></meta_attributes>
        <primitive id="drbd0" class="ocf" provider="linbit" type="drbd"><instance_attributes id="drbd0-ia"><nvpair id="drbd0-1" name="drbd_resource" value="mysql"/></instance_attributes>
        <operations><op id="d1" name="monitor" interval="15s" role="Master" timeout="30s"/><op id="d2" name="monitor" interval="16s" role="Slave" timeout="30s"/><op id="d3" name="start" interval="0" timeout="240s"/><op id="d4" name="stop" interval="0" timeout="100s"/></operations></primitive></master>
      <group id="mysql">
        <primitive id="fs" class="ocf" provider="heartbeat" type="Filesystem"><instance_attributes id="fs-ia"><nvpair id="fs1" name="device" value="/dev/drbd0"/><nvpair id="fs2" name="directory" value="/var/lib/mysql"/><nvpair id="fs3" name="fstype" value="ext3"/></instance_attributes>
          <operations><op id="fsm" name="monitor" interval="20s" timeout="40s"/><op id="fss" name="start" interval="0" timeout="60s"/><op id="fsp" name="stop" interval="0" timeout="60s"/></operations></primitive>
        <primitive id="ip" class="ocf" provider="heartbeat" type="IPaddr2"><instance_attributes id="ip-ia"><nvpair id="ip1" name="ip" value="10.22.1.9"/></instance_attributes><operations><op id="ipm" name="monitor" interval="10s" timeout="20s"/></operations></primitive>
        <primitive id="my" class="lsb" type="mysql"><operations><op id="mym" name="monitor" interval="20s" timeout="30s"/></operations></primitive>
      </group>
    </resources>
    <constraints>
      <rsc_colocation id="c" rsc="mysql" score="INFINITY" with-rsc="ms0" with-rsc-role="Master"/>
      <rsc_order id="o" first="ms0" first-action="promote" then="mysql" then-action="start" score="INFINITY"/>
    </constraints>
  </configuration>
  <status>
    <node_state uname="n1" ha="active" in_ccm="true" crmd="online" join="member" expected="member" id="n1" crm-debug-origin="x" shutdown="0"/>
  </status>
</cib>
