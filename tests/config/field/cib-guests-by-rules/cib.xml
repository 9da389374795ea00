<cib crm_feature_set="3.19.0" validate-with="pacemaker-3.9" epoch="412" num_updates="0" admin_epoch="0">
  <configuration>
    <crm_config>
      <cluster_property_set id="cib-bootstrap-options">
        <nvpair id="p1" name="placement-strategy" value="balanced"/>
        <nvpair id="p2" name="stonith-enabled" value="true"/>
        <nvpair id="p3" name="stonith-timeout" value="90s"/>
        <nvpair id="p4" name="no-quorum-policy" value="stop"/>
        <nvpair id="p5" name="cluster-infrastructure" value="corosync"/>
      </cluster_property_set>
    </crm_config>
    <nodes>
      <node id="1" uname="hv1">
        <utilization id="hv1-u"><nvpair id="hv1-u-m" name="memory" value="65536"/><nvpair id="hv1-u-c" name="cpu" value="16"/></utilization>
        <instance_attributes id="hv1-a"><nvpair id="hv1-a-rack" name="rack" value="r1"/></instance_attributes>
      </node>
      <node id="2" uname="hv2">
        <utilization id="hv2-u"><nvpair id="hv2-u-m" name="memory" value="65536"/><nvpair id="hv2-u-c" name="cpu" value="16"/></utilization>
        <instance_attributes id="hv2-a"><nvpair id="hv2-a-rack" name="rack" value="r2"/></instance_attributes>
      </node>
      <node id="3" uname="hv3">
        <utilization id="hv3-u"><nvpair id="hv3-u-m" name="memory" value="65536"/><nvpair id="hv3-u-c" name="cpu" value="16"/></utilization>
        <instance_attributes id="hv3-a"><nvpair id="hv3-a-rack" name="rack" value="r3"/></instance_attributes>
      </node>
    </nodes>
    <resources>
      <clone id="images-clone">
        <meta_attributes id="images-clone-m"><nvpair id="images-clone-mi" name="interleave" value="true"/></meta_attributes>
      <primitive class="ocf" provider="heartbeat" type="Filesystem" id="images">
        <instance_attributes id="images-instance_attributes">
          <nvpair id="images-instance_attributes-device" name="device" value="10.5.5.5:/export/images"/>
          <nvpair id="images-instance_attributes-directory" name="directory" value="/var/lib/libvirt/images"/>
          <nvpair id="images-instance_attributes-fstype" name="fstype" value="nfs"/>
          <nvpair id="images-instance_attributes-options" name="options" value="vers=4.2,hard"/>
        </instance_attributes>
        <operations>
          <op id="images-monitor-interval-20s" interval="20s" name="monitor" timeout="40s"/>
          <op id="images-start-interval-0s" interval="0s" name="start" timeout="60s"/>
          <op id="images-stop-interval-0s" interval="0s" name="stop" timeout="60s"/>
        </operations>
      </primitive>
      </clone>
      <primitive class="ocf" provider="heartbeat" type="VirtualDomain" id="erp">
        <instance_attributes id="erp-instance_attributes">
          <nvpair id="erp-instance_attributes-config" name="config" value="/var/lib/libvirt/images/erp.xml"/>
          <nvpair id="erp-instance_attributes-hypervisor" name="hypervisor" value="qemu:///system"/>
          <nvpair id="erp-instance_attributes-migration_transport" name="migration_transport" value="ssh"/>
        </instance_attributes>
        <operations>
          <op id="erp-monitor-interval-10s" interval="10s" name="monitor" timeout="30s"/>
          <op id="erp-start-interval-0s" interval="0s" name="start" timeout="90s"/>
          <op id="erp-stop-interval-0s" interval="0s" name="stop" timeout="180s"/>
          <op id="erp-migrate_to-interval-0s" interval="0s" name="migrate_to" timeout="300s"/>
          <op id="erp-migrate_from-interval-0s" interval="0s" name="migrate_from" timeout="120s"/>
        </operations>
        <meta_attributes id="erp-m"><nvpair id="erp-m-mig" name="allow-migrate" value="true"/><nvpair id="erp-m-pri" name="priority" value="10"/></meta_attributes>
        <utilization id="erp-u"><nvpair id="erp-u-m" name="memory" value="32768"/><nvpair id="erp-u-c" name="cpu" value="4"/></utilization>
      </primitive>
      <primitive class="ocf" provider="heartbeat" type="VirtualDomain" id="crm">
        <instance_attributes id="crm-instance_attributes">
          <nvpair id="crm-instance_attributes-config" name="config" value="/var/lib/libvirt/images/crm.xml"/>
          <nvpair id="crm-instance_attributes-hypervisor" name="hypervisor" value="qemu:///system"/>
          <nvpair id="crm-instance_attributes-migration_transport" name="migration_transport" value="ssh"/>
        </instance_attributes>
        <operations>
          <op id="crm-monitor-interval-10s" interval="10s" name="monitor" timeout="30s"/>
          <op id="crm-start-interval-0s" interval="0s" name="start" timeout="90s"/>
          <op id="crm-stop-interval-0s" interval="0s" name="stop" timeout="180s"/>
          <op id="crm-migrate_to-interval-0s" interval="0s" name="migrate_to" timeout="300s"/>
          <op id="crm-migrate_from-interval-0s" interval="0s" name="migrate_from" timeout="120s"/>
        </operations>
        <meta_attributes id="crm-m"><nvpair id="crm-m-mig" name="allow-migrate" value="true"/><nvpair id="crm-m-pri" name="priority" value="5"/></meta_attributes>
        <utilization id="crm-u"><nvpair id="crm-u-m" name="memory" value="16384"/><nvpair id="crm-u-c" name="cpu" value="4"/></utilization>
      </primitive>
      <primitive class="ocf" provider="heartbeat" type="VirtualDomain" id="test">
        <instance_attributes id="test-instance_attributes">
          <nvpair id="test-instance_attributes-config" name="config" value="/var/lib/libvirt/images/test.xml"/>
          <nvpair id="test-instance_attributes-hypervisor" name="hypervisor" value="qemu:///system"/>
          <nvpair id="test-instance_attributes-migration_transport" name="migration_transport" value="ssh"/>
        </instance_attributes>
        <operations>
          <op id="test-monitor-interval-10s" interval="10s" name="monitor" timeout="30s"/>
          <op id="test-start-interval-0s" interval="0s" name="start" timeout="90s"/>
          <op id="test-stop-interval-0s" interval="0s" name="stop" timeout="180s"/>
          <op id="test-migrate_to-interval-0s" interval="0s" name="migrate_to" timeout="300s"/>
          <op id="test-migrate_from-interval-0s" interval="0s" name="migrate_from" timeout="120s"/>
        </operations>
        <meta_attributes id="test-m"><nvpair id="test-m-mig" name="allow-migrate" value="true"/><nvpair id="test-m-pri" name="priority" value="1"/></meta_attributes>
        <utilization id="test-u"><nvpair id="test-u-m" name="memory" value="8192"/><nvpair id="test-u-c" name="cpu" value="4"/></utilization>
      </primitive>
      <primitive class="stonith" type="fence_ipmilan" id="st1">
        <instance_attributes id="st1-instance_attributes">
          <nvpair id="st1-instance_attributes-ip" name="ip" value="10.5.9.1"/>
          <nvpair id="st1-instance_attributes-username" name="username" value="x"/>
          <nvpair id="st1-instance_attributes-password" name="password" value="y7"/>
          <nvpair id="st1-instance_attributes-lanplus" name="lanplus" value="1"/>
          <nvpair id="st1-instance_attributes-pcmk_host_list" name="pcmk_host_list" value="hv1"/>
        </instance_attributes>
        <operations>
          <op id="st1-monitor-interval-60s" interval="60s" name="monitor" timeout="60s"/>
        </operations>
      </primitive>
      <primitive class="stonith" type="fence_ipmilan" id="st2">
        <instance_attributes id="st2-instance_attributes">
          <nvpair id="st2-instance_attributes-ip" name="ip" value="10.5.9.2"/>
          <nvpair id="st2-instance_attributes-username" name="username" value="x"/>
          <nvpair id="st2-instance_attributes-password" name="password" value="y7"/>
          <nvpair id="st2-instance_attributes-lanplus" name="lanplus" value="1"/>
          <nvpair id="st2-instance_attributes-pcmk_host_list" name="pcmk_host_list" value="hv2"/>
        </instance_attributes>
        <operations>
          <op id="st2-monitor-interval-60s" interval="60s" name="monitor" timeout="60s"/>
        </operations>
      </primitive>
      <primitive class="stonith" type="fence_ipmilan" id="st3">
        <instance_attributes id="st3-instance_attributes">
          <nvpair id="st3-instance_attributes-ip" name="ip" value="10.5.9.3"/>
          <nvpair id="st3-instance_attributes-username" name="username" value="x"/>
          <nvpair id="st3-instance_attributes-password" name="password" value="y7"/>
          <nvpair id="st3-instance_attributes-lanplus" name="lanplus" value="1"/>
          <nvpair id="st3-instance_attributes-pcmk_host_list" name="pcmk_host_list" value="hv3"/>
        </instance_attributes>
        <operations>
          <op id="st3-monitor-interval-60s" interval="60s" name="monitor" timeout="60s"/>
        </operations>
      </primitive>
    </resources>
    <constraints>
      <rsc_order id="o1" first="images-clone" then="erp" kind="Mandatory"/>
      <rsc_order id="o2" first="images-clone" then="crm" kind="Mandatory"/>
      <rsc_order id="o3" first="images-clone" then="test" kind="Mandatory"/>
      <rsc_colocation id="c1" rsc="erp" with-rsc="images-clone" score="INFINITY"/>
      <rsc_colocation id="c2" rsc="crm" with-rsc="images-clone" score="INFINITY"/>
      <rsc_colocation id="c3" rsc="test" with-rsc="images-clone" score="INFINITY"/>
      <rsc_colocation id="apart" rsc="erp" with-rsc="crm" score="-500"/>
      <rsc_location id="l1" rsc="st1" node="hv1" score="-INFINITY"/>
      <rsc_location id="l2" rsc="st2" node="hv2" score="-INFINITY"/>
      <rsc_location id="l3" rsc="st3" node="hv3" score="-INFINITY"/>
      <rsc_location id="test-at-night" rsc="test">
        <rule id="tan" score="-INFINITY" boolean-op="and">
          <date_expression id="tan-d" operation="date_spec"><date_spec id="tan-ds" hours="8-17" weekdays="1-5"/></date_expression>
        </rule>
      </rsc_location>
      <rsc_location id="erp-home" rsc="erp">
        <rule id="eh" score="100"><expression id="eh-e" attribute="rack" operation="eq" value="r1"/></rule>
      </rsc_location>
    </constraints>
    <rsc_defaults>
      <meta_attributes id="rd"><nvpair id="rd-s" name="resource-stickiness" value="200"/></meta_attributes>
      <meta_attributes id="rd-night" score="10">
        <rule id="rd-night-r" score="0"><date_expression id="rd-night-d" operation="date_spec"><date_spec id="rd-night-ds" hours="2-4" weekdays="7"/></date_expression></rule>
        <nvpair id="rd-night-s" name="resource-stickiness" value="0"/>
      </meta_attributes>
    </rsc_defaults>
    <op_defaults><meta_attributes id="od"><nvpair id="od-t" name="timeout" value="60s"/></meta_attributes></op_defaults>
  </configuration>
  <status/>
</cib>
