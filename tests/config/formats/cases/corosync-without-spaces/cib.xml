<cib validate-with="pacemaker-3.0" epoch="1" num_updates="0" admin_epoch="0"><configuration>
<crm_config><cluster_property_set id="p"></cluster_property_set></crm_config>
<nodes><node id="1" uname="alpha"/><node id="2" uname="beta"/></nodes>
<resources>
<primitive id="st" class="stonith" type="fence_ipmilan"><instance_attributes id="sti"><nvpair id="st1" name="pcmk_host_list" value="alpha"/></instance_attributes></primitive>
<group id="g"><primitive id="vip" class="ocf" provider="heartbeat" type="IPaddr2"><instance_attributes id="vipi"><nvpair id="ipy" name="ip" value="192.168.50.200"/></instance_attributes><meta_attributes id="vipm"></meta_attributes><operations><op id="vipo" name="monitor" interval="10s"/></operations></primitive><primitive id="web" class="ocf" provider="heartbeat" type="nginx"><instance_attributes id="webi"></instance_attributes><meta_attributes id="webm"></meta_attributes><operations><op id="webo" name="monitor" interval="10s"/></operations></primitive></group>
</resources>
<constraints>

</constraints>

<rsc_defaults><meta_attributes id="rd"></meta_attributes></rsc_defaults>
</configuration></cib>