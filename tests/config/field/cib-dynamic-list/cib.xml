<cib validate-with="pacemaker-3.6" epoch="9" num_updates="0" admin_epoch="0">
<configuration>
<crm_config><cluster_property_set id="cib-bootstrap-options"><nvpair id="x1" name="stonith-enabled" value="true"/></cluster_property_set></crm_config>
<nodes><node id="1" uname="u1"/><node id="2" uname="u2"/></nodes>
<resources>
<primitive id="xvm" class="stonith" type="fence_xvm">
<instance_attributes id="xvm-ia"><nvpair id="x2" name="pcmk_delay_max" value="12s"/><nvpair id="x3" name="pcmk_host_check" value="dynamic-list"/></instance_attributes>
<operations><op id="x4" name="monitor" interval="60s"/></operations>
</primitive>
<primitive id="v" class="ocf" provider="heartbeat" type="IPaddr2"><instance_attributes id="v-ia"><nvpair id="x5" name="ip" value="10.6.1.9"/></instance_attributes><operations><op id="x6" name="monitor" interval="10s" timeout="20s"/></operations></primitive>
</resources>
<constraints>
<rsc_location id="cli-prefer-v" rsc="v"><rule id="cli-prefer-rule-v" score="INFINITY" boolean-op="and"><expression id="cli-prefer-expr-v" attribute="#uname" operation="eq" value="u2" type="string"/></rule></rsc_location>
</constraints>
</configuration><status/></cib>
