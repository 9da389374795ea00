<cib validate-with="pacemaker-3.9" crm_feature_set="3.1.0" epoch="9" num_updates="0" admin_epoch="0">
 <configuration>
  <crm_config>
   <cluster_property_set id="cib-bootstrap-options">
    <nvpair id="cp-stonith" name="stonith-enabled" value="yes"/>
    <nvpair id="cp-timeout" name="stonith-timeout" value="2min"/>
   </cluster_property_set>
  </crm_config>
  <nodes>
   <node id="1" uname="a.example.net"><instance_attributes id="a-ia"><nvpair id="a-site" name="site" value="north"/></instance_attributes></node>
   <node id="2" uname="b.example.net"><instance_attributes id="b-ia"><nvpair id="b-site" name="site" value="north"/></instance_attributes></node>
   <node id="3" uname="c.example.net"><instance_attributes id="c-ia"><nvpair id="c-site" name="site" value="south"/></instance_attributes></node>
  </nodes>
  <resources>
   <primitive id="fence" class="stonith" type="fence_rhevm">
    <instance_attributes id="fence-ia">
     <nvpair id="fa" name="ipaddr" value="manager.example.net"/>
     <nvpair id="fl" name="login" value="fence@internal"/>
     <nvpair id="fp" name="passwd" value="Blue-Tin-77"/>
     <nvpair id="fm" name="pcmk_host_map" value="a.example.net:vm-a;b.example.net:vm-b;c.example.net:vm-c"/>
    </instance_attributes>
    <operations><op id="fence-m" name="monitor" interval="5min"/></operations>
   </primitive>
   <group id="mail">
    <meta_attributes id="mail-meta"><nvpair id-ref="sticky" name="resource-stickiness"/><nvpair id="mail-prio" name="priority" value="5"/></meta_attributes>
    <primitive id="mail-ip" class="ocf" provider="heartbeat" type="IPaddr2">
     <instance_attributes id="mail-ip-ia"><nvpair id="mip" name="ip" value="10.5.1.25"/></instance_attributes>
     <operations id="usual-ops"><op id="usual-m" name="monitor" interval="PT15S" timeout="PT30S"/></operations>
    </primitive>
    <primitive id="mail-d" class="systemd" type="postfix@-">
     <operations><op id="md-s" name="start" interval="0" timeout="2min"/><op id="md-p" name="stop" interval="0" timeout="2min"/>
      <op id="md-m" name="monitor" interval="20s" timeout="100s"/></operations>
    </primitive>
   </group>
   <primitive id="dns-ip" class="ocf" provider="heartbeat" type="IPaddr2">
    <instance_attributes id="dns-ip-ia"><nvpair id="dip" name="ip" value="10.5.1.53"/></instance_attributes>
    <operations id-ref="usual-ops"/>
   </primitive>
  </resources>
  <constraints>
   <rsc_location id="north" rsc-pattern="^(mail|dns).*"><rule id="north-r" score="-INFINITY" boolean-op="and"><expression id="north-e" attribute="site" operation="ne" value="north"/></rule></rsc_location>
   <rsc_location id="dns-home" rsc="both" node="a.example.net" score="40"/>
   <rsc_colocation id="apart" rsc="dns-ip" with-rsc="mail" score="-INFINITY"/>
  </constraints>
  <tags><tag id="both"><obj_ref id="mail"/><obj_ref id="dns-ip"/></tag></tags>
  <op_defaults><meta_attributes id="op-d"><rule id="op-r" score="INFINITY"><op_expression id="op-e" name="monitor"/></rule><nvpair id="op-t" name="timeout" value="45s"/></meta_attributes></op_defaults>
  <rsc_defaults><meta_attributes id="rsc-d"><nvpair id="sticky" name="resource-stickiness" value="90"/></meta_attributes></rsc_defaults>
 </configuration>
 <status/>
</cib>
