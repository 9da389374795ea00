<pacemaker-result api-version="2.25" request="crm_mon -1 --output-as=xml --fence-history=2 --inactive">
  <pacemakerd sys_from="pacemakerd" state="running" last_updated="2026-11-21 08:03:12Z"/>
  <summary>
    <stack type="corosync"/>
    <current_dc present="true" version="2.1.5-a3f44794f94" name="host-02" id="2" with_quorum="true" mixed_version="false"/>
    <last_update time="Sat Nov 21 08:03:13 2026"/>
    <last_change time="Sat Nov 21 08:02:43 2026" user="hacluster" client="crmd" origin="host-02"/>
    <nodes_configured number="2"/>
    <resources_configured number="10" disabled="0" blocked="0"/>
    <cluster_options stonith-enabled="true" symmetric-cluster="true" no-quorum-policy="freeze" maintenance-mode="false" stop-all-resources="false" stonith-timeout-ms="60000" priority-fencing-delay-ms="0"/>
  </summary>
  <nodes>
    <node name="host-01" id="1" online="true" standby="false" standby_onfail="false" maintenance="false" pending="false" unclean="false" health="green" feature_set="3.16.1" shutdown="false" expected_up="true" is_dc="false" resources_running="5" type="member"/>
    <node name="host-02" id="2" online="true" standby="false" standby_onfail="false" maintenance="false" pending="false" unclean="false" health="green" feature_set="3.16.1" shutdown="false" expected_up="true" is_dc="true" resources_running="5" type="member"/>
  </nodes>
  <resources>
    <resource id="fence-host-01" resource_agent="stonith:fence_ipmilan" role="Started" active="true" orphaned="false" blocked="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="1">
      <node name="host-02" id="2" cached="true"/>
    </resource>
    <resource id="fence-host-02" resource_agent="stonith:fence_ipmilan" role="Started" active="true" orphaned="false" blocked="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="1">
      <node name="host-01" id="1" cached="true"/>
    </resource>
    <clone id="dlm-clone" multi_state="false" unique="false" managed="true" disabled="false" failed="false" failure_ignored="false">
      <resource id="dlm" resource_agent="ocf:pacemaker:controld" role="Started" active="true" orphaned="false" blocked="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="1">
        <node name="host-02" id="2" cached="true"/>
      </resource>
      <resource id="dlm" resource_agent="ocf:pacemaker:controld" role="Started" active="true" orphaned="false" blocked="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="1">
        <node name="host-01" id="1" cached="true"/>
      </resource>
    </clone>
    <clone id="images-clone" multi_state="false" unique="false" managed="true" disabled="false" failed="false" failure_ignored="false">
      <group id="images:0" number_resources="1" managed="true" disabled="false">
        <resource id="images-filesystem" resource_agent="ocf:heartbeat:Filesystem" role="Started" active="true" orphaned="false" blocked="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="1">
          <node name="host-02" id="2" cached="true"/>
        </resource>
      </group>
      <group id="images:1" number_resources="1" managed="true" disabled="false">
        <resource id="images-filesystem" resource_agent="ocf:heartbeat:Filesystem" role="Started" active="true" orphaned="false" blocked="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="1">
          <node name="host-01" id="1" cached="true"/>
        </resource>
      </group>
    </clone>
    <group id="guest-1" number_resources="2" managed="true" disabled="false">
      <resource id="guest-1-vip" resource_agent="ocf:heartbeat:IPaddr2" role="Started" active="true" orphaned="false" blocked="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="1">
        <node name="host-01" id="1" cached="true"/>
      </resource>
      <resource id="guest-1-daemon" resource_agent="ocf:fenceline:container" role="Started" active="true" orphaned="false" blocked="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="1">
        <node name="host-01" id="1" cached="true"/>
      </resource>
    </group>
    <group id="guest-2" number_resources="2" managed="true" disabled="false">
      <resource id="guest-2-vip" resource_agent="ocf:heartbeat:IPaddr2" role="Started" active="true" orphaned="false" blocked="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="1">
        <node name="host-02" id="2" cached="true"/>
      </resource>
      <resource id="guest-2-daemon" resource_agent="ocf:fenceline:container" role="Started" active="true" orphaned="false" blocked="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="1">
        <node name="host-02" id="2" cached="true"/>
      </resource>
    </group>
  </resources>
  <node_history>
    <node name="host-02">
      <resource_history id="fence-host-01" orphan="false" migration-threshold="1000000">
        <operation_history call="6" task="start" rc="0" rc_text="ok" last-rc-change="Sat Nov 21 08:02:46 2026" exec-time="262ms" queue-time="0ms"/>
      </resource_history>
      <resource_history id="dlm" orphan="false" migration-threshold="1000000">
        <operation_history call="21" task="start" rc="0" rc_text="ok" last-rc-change="Sat Nov 21 08:02:48 2026" exec-time="2801ms" queue-time="0ms"/>
        <operation_history call="22" task="monitor" rc="0" rc_text="ok" interval="10000ms" last-rc-change="Sat Nov 21 08:02:51 2026" exec-time="182ms" queue-time="0ms"/>
      </resource_history>
      <resource_history id="images-filesystem" orphan="false" migration-threshold="1000000">
        <operation_history call="35" task="start" rc="0" rc_text="ok" last-rc-change="Sat Nov 21 08:02:54 2026" exec-time="1139ms" queue-time="0ms"/>
        <operation_history call="36" task="monitor" rc="0" rc_text="ok" interval="5000ms" last-rc-change="Sat Nov 21 08:02:55 2026" exec-time="389ms" queue-time="0ms"/>
      </resource_history>
      <resource_history id="guest-2-vip" orphan="false" migration-threshold="1000000">
        <operation_history call="41" task="start" rc="0" rc_text="ok" last-rc-change="Sat Nov 21 08:03:04 2026" exec-time="586ms" queue-time="57ms"/>
        <operation_history call="42" task="monitor" rc="0" rc_text="ok" interval="5000ms" last-rc-change="Sat Nov 21 08:03:05 2026" exec-time="433ms" queue-time="0ms"/>
      </resource_history>
      <resource_history id="guest-2-daemon" orphan="false" migration-threshold="1000000">
        <operation_history call="43" task="start" rc="0" rc_text="ok" last-rc-change="Sat Nov 21 08:03:06 2026" exec-time="1606ms" queue-time="0ms"/>
        <operation_history call="44" task="monitor" rc="0" rc_text="ok" interval="2000ms" last-rc-change="Sat Nov 21 08:03:07 2026" exec-time="251ms" queue-time="0ms"/>
      </resource_history>
    </node>
    <node name="host-01">
      <resource_history id="fence-host-02" orphan="false" migration-threshold="1000000">
        <operation_history call="15" task="start" rc="0" rc_text="ok" last-rc-change="Sat Nov 21 08:02:48 2026" exec-time="683ms" queue-time="0ms"/>
      </resource_history>
      <resource_history id="dlm" orphan="false" migration-threshold="1000000">
        <operation_history call="16" task="start" rc="0" rc_text="ok" last-rc-change="Sat Nov 21 08:02:49 2026" exec-time="1909ms" queue-time="0ms"/>
        <operation_history call="17" task="monitor" rc="0" rc_text="ok" interval="10000ms" last-rc-change="Sat Nov 21 08:02:51 2026" exec-time="126ms" queue-time="0ms"/>
      </resource_history>
      <resource_history id="images-filesystem" orphan="false" migration-threshold="1000000">
        <operation_history call="27" task="start" rc="0" rc_text="ok" last-rc-change="Sat Nov 21 08:02:54 2026" exec-time="1885ms" queue-time="0ms"/>
        <operation_history call="28" task="monitor" rc="0" rc_text="ok" interval="5000ms" last-rc-change="Sat Nov 21 08:02:56 2026" exec-time="456ms" queue-time="0ms"/>
      </resource_history>
      <resource_history id="guest-1-vip" orphan="false" migration-threshold="1000000">
        <operation_history call="29" task="start" rc="0" rc_text="ok" last-rc-change="Sat Nov 21 08:02:57 2026" exec-time="545ms" queue-time="0ms"/>
        <operation_history call="30" task="monitor" rc="0" rc_text="ok" interval="5000ms" last-rc-change="Sat Nov 21 08:02:58 2026" exec-time="494ms" queue-time="0ms"/>
      </resource_history>
      <resource_history id="guest-1-daemon" orphan="false" migration-threshold="1000000">
        <operation_history call="35" task="start" rc="0" rc_text="ok" last-rc-change="Sat Nov 21 08:03:00 2026" exec-time="759ms" queue-time="0ms"/>
        <operation_history call="36" task="monitor" rc="0" rc_text="ok" interval="2000ms" last-rc-change="Sat Nov 21 08:03:01 2026" exec-time="152ms" queue-time="0ms"/>
      </resource_history>
    </node>
  </node_history>
  <bans>
    <ban id="fence-host-02-on-host-02" resource="fence-host-02" node="host-02" weight="-1000000" promoted-only="false" master_only="false"/>
    <ban id="fence-host-01-on-host-01" resource="fence-host-01" node="host-01" weight="-1000000" promoted-only="false" master_only="false"/>
  </bans>
  <status code="0" message="OK"/>
</pacemaker-result>
