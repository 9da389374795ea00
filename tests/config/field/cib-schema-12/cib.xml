<cib epoch="41" num_updates="7" admin_epoch="0" validate-with="pacemaker-1.2" crm_feature_set="3.0.9" have-quorum="1" dc-uuid="168428801">
  <configuration>
    <crm_config>
      <cluster_property_set id="cib-bootstrap-options">
        <nvpair id="o1" name="stonith_enabled" value="true"/>
        <nvpair id="o2" name="default-resource-stickiness" value="150"/>
        <nvpair id="o3" name="no_quorum_policy" value="stop"/>
      </cluster_property_set>
    </crm_config>
    <nodes>
      <node id="168428801" type="normal" uname="sql-1"/>
      <node id="168428802" type="normal" uname="sql-2"/>
    </nodes>
    <resources>
      <primitive id="ilo-1" class="stonith" type="external/riloe">
        <instance_attributes id="ilo-1-ia">
          <nvpair id="i1" name="hostlist" value="sql-1"/>
          <nvpair id="i2" name="ilo_hostname" value="10.4.9.1"/>
          <nvpair id="i3" name="ilo_user" value="hp"/>
          <nvpair id="i4" name="ilo_password" value="q8-Mirror"/>
          <nvpair id="i5" name="pcmk_delay_base" value="8"/>
        </instance_attributes>
        <operations><op id="ilo-1-m" name="monitor" interval="60s" timeout="30s"/></operations>
      </primitive>
      <primitive id="ilo-2" class="stonith" type="external/riloe">
        <instance_attributes id="ilo-2-ia">
          <nvpair id="j1" name="hostlist" value="sql-2"/>
          <nvpair id="j2" name="ilo_hostname" value="10.4.9.2"/>
          <nvpair id="j3" name="ilo_user" value="hp"/>
          <nvpair id="j4" name="ilo_password" value="q8-Mirror"/>
        </instance_attributes>
        <operations><op id="ilo-2-m" name="monitor" interval="60s" timeout="30s"/></operations>
      </primitive>
      <master id="ms-drbd">
        <meta_attributes id="ms-drbd-meta">
          <nvpair id="m1" name="master-max" value="1"/>
          <nvpair id="m2" name="clone-max" value="2"/>
          <nvpair id="m3" name="notify" value="true"/>
        </meta_attributes>
        <primitive id="drbd" class="ocf" provider="linbit" type="drbd">
          <instance_attributes id="drbd-ia"><nvpair id="d1" name="drbd_resource" value="sql"/></instance_attributes>
          <operations>
            <op id="d-st" name="start" interval="0" timeout="240"/>
            <op id="d-sp" name="stop" interval="0" timeout="100"/>
            <op id="d-mm" name="monitor" interval="10s" role="Master" timeout="20"/>
            <op id="d-ms" name="monitor" interval="20s" role="Slave" timeout="20"/>
          </operations>
        </primitive>
      </master>
      <group id="sql">
        <primitive id="sql-fs" class="ocf" provider="heartbeat" type="Filesystem">
          <instance_attributes id="sql-fs-ia">
            <nvpair id="f1" name="device" value="/dev/drbd0"/>
            <nvpair id="f2" name="directory" value="/var/lib/mysql"/>
            <nvpair id="f3" name="fstype" value="ext4"/>
          </instance_attributes>
          <operations>
            <op id="f-st" name="start" interval="0" timeout="60"/>
            <op id="f-sp" name="stop" interval="0" timeout="60"/>
            <op id="f-m" name="monitor" interval="20s" timeout="40"/>
          </operations>
        </primitive>
        <primitive id="sql-ip" class="ocf" provider="heartbeat" type="IPaddr2">
          <instance_attributes id="sql-ip-ia"><nvpair id="p1" name="ip" value="10.4.1.30"/></instance_attributes>
          <operations><op id="p-m" name="monitor" interval="10s" timeout="20s"/></operations>
        </primitive>
        <primitive id="sql-d" class="ocf" provider="heartbeat" type="mysql">
          <operations>
            <op id="s-st" name="start" interval="0" timeout="120"/>
            <op id="s-sp" name="stop" interval="0" timeout="30"/>
            <op id="s-m" name="monitor" interval="20s" timeout="30"/>
          </operations>
        </primitive>
      </group>
    </resources>
    <constraints>
      <rsc_location id="l1" rsc="ilo-1" node="sql-1" score="-INFINITY"/>
      <rsc_location id="l2" rsc="ilo-2" node="sql-2" score="-INFINITY"/>
      <rsc_colocation id="c1" rsc="sql" with-rsc="ms-drbd" with-rsc-role="Master" score="INFINITY"/>
      <rsc_order id="r1" first="ms-drbd" first-action="promote" then="sql" then-action="start" score="INFINITY"/>
    </constraints>
  </configuration>
  <status/>
</cib>
