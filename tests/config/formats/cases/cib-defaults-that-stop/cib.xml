<cib validate-with="pacemaker-3.9" epoch="1" num_updates="0" admin_epoch="0">
  <configuration>
    <crm_config><cluster_property_set id="p"><nvpair id="w" name="stonith-watchdog-timeout" value="0"/></cluster_property_set></crm_config>
    <nodes>
      <node id="1" uname="alpha"/><node id="2" uname="beta"/>
    </nodes>
    <resources>
      <primitive id="vip" class="ocf" provider="heartbeat" type="IPaddr2">
        <instance_attributes id="vip-i"><nvpair id="vip-ip" name="ip" value="192.168.50.200"/></instance_attributes>
        <meta_attributes id="m"><nvpair id="m1" name="maintenance" value="false"/></meta_attributes>
        <operations><op id="vip-m" name="monitor" interval="10s"/></operations>
      </primitive>
      <primitive id="st" class="stonith" type="fence_ipmilan">
        <meta_attributes id="sm"><nvpair id="s1" name="target-role" value="Stopped"/></meta_attributes>
        <instance_attributes id="si"><nvpair id="s2" name="pcmk_host_list" value="alpha beta"/></instance_attributes>
      </primitive>
    </resources>
    <constraints/>
    <rsc_defaults><meta_attributes id="r"><nvpair id="r1" name="is-managed" value="yes"/>
      <nvpair id="r2" name="target-role" value="Stopped"/></meta_attributes></rsc_defaults>
    <op_defaults><meta_attributes id="o"><nvpair id="o1" name="record-pending" value="true"/></meta_attributes></op_defaults>
  </configuration>
</cib>
