<cib crm_feature_set="3.0.14" validate-with="pacemaker-2.10" epoch="14" num_updates="3" admin_epoch="0" have-quorum="1" dc-uuid="1">
  <configuration>
    <crm_config>
      <cluster_property_set id="cib-bootstrap-options">
        <nvpair id="o1" name="dc-version" value="1.1.23-1.el7-9acf116022"/>
        <nvpair id="o2" name="cluster-infrastructure" value="corosync"/>
        <nvpair id="o3" name="stonith-enabled" value="true"/>
        <nvpair id="o4" name="stonith-timeout" value="2min"/>
        <nvpair id="o5" name="no-quorum-policy" value="freeze"/>
        <nvpair id="o6" name="batch-limit" value="30"/>
      </cluster_property_set>
    </crm_config>
    <nodes>
      <node id="1" uname="pcmk-1.clusterlabs.org"/>
      <node id="2" uname="pcmk-2.clusterlabs.org">
        <instance_attributes id="nodes-2"><nvpair id="n2" name="standby" value="off"/></instance_attributes>
      </node>
    </nodes>
    <resources>
      <primitive id="ClusterIP" class="ocf" provider="heartbeat" type="IPaddr2">
        <instance_attributes id="ip-params">
          <nvpair id="ip-1" name="ip" value="192.168.122.120"/>
          <nvpair id="ip-2" name="cidr_netmask" value="24"/>
          <nvpair id="ip-3" name="clusterip_hash" value="sourceip"/>
        </instance_attributes>
        <operations>
          <op id="ip-m" name="monitor" interval="30s"/>
          <op id="ip-s" name="start" interval="0s" timeout="20s"/>
        </operations>
      </primitive>
      <primitive id="WebSite" class="ocf" provider="heartbeat" type="apache">
        <instance_attributes id="web-params">
          <nvpair id="web-1" name="configfile" value="/etc/httpd/conf/httpd.conf"/>
        </instance_attributes>
        <operations><op id="web-m" name="monitor" interval="1min" on-fail="ignore"/></operations>
      </primitive>
      <primitive id="WebFS" class="ocf" provider="heartbeat" type="Filesystem">
        <instance_attributes id="fs-params">
          <nvpair id="fs-1" name="device" value="/dev/sdb1"/>
          <nvpair id="fs-2" name="directory" value="/var/www/html"/>
          <nvpair id="fs-3" name="fstype" value="xfs"/>
        </instance_attributes>
        <operations>
          <op id="fs-m" name="monitor" interval="20" timeout="40">
            <instance_attributes id="fs-md"><nvpair id="fs-m1" name="OCF_CHECK_LEVEL" value="20"/></instance_attributes>
          </op>
        </operations>
      </primitive>
      <group id="tools">
        <primitive id="tools-ip" class="ocf" provider="heartbeat" type="IPaddr2">
          <instance_attributes id="tip-params"><nvpair id="tip-1" name="ip" value="192.168.122.121"/></instance_attributes>
        </primitive>
        <primitive id="tools-web" class="systemd" type="nginx">
          <operations><op id="tw-m" name="monitor" interval="10s"/></operations>
        </primitive>
        <meta_attributes id="tools-meta"><nvpair id="tm-1" name="target-role" value="Stopped"/></meta_attributes>
      </group>
      <clone id="ping-clone">
        <primitive id="ping" class="ocf" provider="pacemaker" type="ping"/>
      </clone>
      <primitive id="ipmi-1" class="stonith" type="fence_ipmilan">
        <instance_attributes id="f1-params">
          <nvpair id="f1-1" name="pcmk_host_list" value="pcmk-1"/>
          <nvpair id="f1-2" name="ipaddr" value="10.0.0.1"/>
          <nvpair id="f1-3" name="delay" value="15"/>
        </instance_attributes>
      </primitive>
      <primitive id="apc" class="stonith" type="fence_apc_snmp">
        <instance_attributes id="f2-params">
          <nvpair id="f2-1" name="pcmk_host_map" value="pcmk-2:2"/>
          <nvpair id="f2-2" name="community" value="private"/>
        </instance_attributes>
      </primitive>
    </resources>
    <constraints>
      <rsc_colocation id="c1" rsc="WebSite" with-rsc="ClusterIP" score="INFINITY"/>
      <rsc_colocation id="c2" rsc="WebSite" with-rsc="WebFS" score="INFINITY"/>
      <rsc_order id="r1" first="WebFS" then="WebSite"/>
      <rsc_order id="r2" first="ClusterIP" first-action="start" then="WebSite" then-action="start"/>
      <rsc_order id="r3" first="WebSite" then="tools"/>
      <rsc_colocation id="c3" rsc="tools" with-rsc="WebSite" score="-INFINITY"/>
      <rsc_location id="l1" rsc="WebSite" node="pcmk-1.clusterlabs.org" score="50"/>
      <rsc_location id="cli-ban-tools" rsc="tools" node="pcmk-1.clusterlabs.org" score="-INFINITY"/>
      <rsc_location id="l2" rsc="WebSite">
        <rule id="l2-rule" score="-INFINITY"><expression attribute="pingd" id="l2-e" operation="not_defined"/></rule>
      </rsc_location>
      <rsc_location id="l3" rsc="ipmi-1" node="pcmk-1.clusterlabs.org" score="-INFINITY"/>
    </constraints>
    <rsc_defaults>
      <meta_attributes id="rsc-options">
        <nvpair id="d1" name="resource-stickiness" value="100"/>
        <nvpair id="d2" name="migration-threshold" value="5"/>
        <nvpair id="d3" name="failure-timeout" value="60s"/>
      </meta_attributes>
    </rsc_defaults>
    <fencing-topology><fencing-level id="fl1" target="pcmk-1" index="1" devices="ipmi-1"/></fencing-topology>
  </configuration>
  <status/>
</cib>
