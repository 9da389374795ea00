<cib validate-with="pacemaker-3.9" epoch="1" num_updates="0" admin_epoch="0">
  <configuration>
    <crm_config><cluster_property_set id="p"><nvpair id="off" name="stonith-enabled" value="false"/></cluster_property_set></crm_config>
    <nodes>
      <node id="1" uname="alpha"/><node id="2" uname="beta"/>
    </nodes>
    <resources>
      <primitive id="vip" class="ocf" provider="heartbeat" type="IPaddr2">
        <instance_attributes id="vip-i"><nvpair id="vip-ip" name="ip" value="192.168.50.200"/></instance_attributes>
        <meta_attributes id="v"><nvpair id="v1" name="resource-stickiness" value="-1"/></meta_attributes>
        <operations><op id="vip-m" name="monitor" interval="10s"/></operations>
      </primitive>
      <clone id="ms">
        <meta_attributes id="m"><nvpair id="m1" name="promotable" value="true"/></meta_attributes>
        <primitive id="drbd" class="ocf" provider="linbit" type="drbd">
          <instance_attributes id="d"><nvpair id="d1" name="drbd_resource" value="r0"/></instance_attributes>
        </primitive>
      </clone>
      <primitive id="fs" class="ocf" provider="heartbeat" type="Filesystem">
        <instance_attributes id="f"><nvpair id="f1" name="device" value="/dev/drbd0"/>
          <nvpair id="f2" name="directory" value="/srv/data"/><nvpair id="f3" name="fstype" value="ext4"/></instance_attributes>
      </primitive>
    </resources>
    <constraints>
      <rsc_colocation id="c" rsc="fs" with-rsc="ms" with-rsc-role="Promoted" score="INFINITY"/>
      <rsc_order id="o" first="ms" first-action="promote" then="fs" then-action="start"/>
      <rsc_location id="l" rsc="ms" node="beta" score="-INFINITY"/>
    </constraints>
  </configuration>
</cib>
