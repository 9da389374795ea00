<cib admin_epoch="0" epoch="41" num_updates="3" crm_feature_set="2.0" have_quorum="true" dc_uuid="b1">
<configuration>
<crm_config><cluster_property_set id="cps"><attributes>
<nvpair id="o1" name="stonith-enabled" value="true"/>
<nvpair id="o2" name="no-quorum-policy" value="ignore"/>
<nvpair id="o3" name="default-resource-stickiness" value="200"/>
<nvpair id="o4" name="stonith-timeout" value="60s"/>
</attributes></cluster_property_set></crm_config>
<nodes><node id="a1" uname="ora1" type="normal"/><node id="b1" uname="ora2" type="normal"/></nodes>
<resources>
<primitive id="kill-ora1" class="stonith" type="external/ipmi">
<instance_attributes id="kill-ora1-ia"><attributes>
<nvpair id="kill-ora1-hostname" name="hostname" value="ora1"/>
<nvpair id="kill-ora1-ipaddr" name="ipaddr" value="10.5.9.1"/>
<nvpair id="kill-ora1-userid" name="userid" value="root"/>
<nvpair id="kill-ora1-passwd" name="passwd" value="changeme"/>
<nvpair id="kill-ora1-interface" name="interface" value="lan"/>
<nvpair id="kill-ora1-d" name="pcmk_delay_base" value="10s"/>
</attributes></instance_attributes>
<operations>
<op id="kill-ora1-monitor" name="monitor" interval="60s" timeout="60s"/>
<op id="kill-ora1-start" name="start" interval="0s" timeout="60s"/>
</operations>
</primitive>
<primitive id="kill-ora2" class="stonith" type="external/ipmi">
<instance_attributes id="kill-ora2-ia"><attributes>
<nvpair id="kill-ora2-hostname" name="hostname" value="ora2"/>
<nvpair id="kill-ora2-ipaddr" name="ipaddr" value="10.5.9.2"/>
<nvpair id="kill-ora2-userid" name="userid" value="root"/>
<nvpair id="kill-ora2-passwd" name="passwd" value="changeme"/>
<nvpair id="kill-ora2-interface" name="interface" value="lan"/>
</attributes></instance_attributes>
<operations>
<op id="kill-ora2-monitor" name="monitor" interval="60s" timeout="60s"/>
<op id="kill-ora2-start" name="start" interval="0s" timeout="60s"/>
</operations>
</primitive>
<group id="grp-app">
<primitive id="ip-app" class="ocf" provider="heartbeat" type="IPaddr2">
<instance_attributes id="ip-app-ia"><attributes>
<nvpair id="ip-app-ip" name="ip" value="10.5.0.90"/>
<nvpair id="ip-app-cidr_netmask" name="cidr_netmask" value="24"/>
</attributes></instance_attributes>
<operations>
<op id="ip-app-monitor" name="monitor" interval="10s" timeout="20s"/>
</operations>
</primitive>
<primitive id="fs-app" class="ocf" provider="heartbeat" type="Filesystem">
<instance_attributes id="fs-app-ia"><attributes>
<nvpair id="fs-app-device" name="device" value="/dev/sdc1"/>
<nvpair id="fs-app-directory" name="directory" value="/app"/>
<nvpair id="fs-app-fstype" name="fstype" value="ext3"/>
</attributes></instance_attributes>
<operations>
<op id="fs-app-monitor" name="monitor" interval="20s" timeout="40s"/>
<op id="fs-app-start" name="start" interval="0s" timeout="60s"/>
<op id="fs-app-stop" name="stop" interval="0s" timeout="60s"/>
</operations>
</primitive>
<primitive id="tomcat" class="lsb" type="tomcat6">
<operations>
<op id="tomcat-monitor" name="monitor" interval="30s" timeout="60s"/>
<op id="tomcat-start" name="start" interval="0s" timeout="120s"/>
<op id="tomcat-stop" name="stop" interval="0s" timeout="120s"/>
</operations>
</primitive>
</group>
</resources>
<constraints>
<rsc_location id="l1" rsc="kill-ora1"><rule id="l1r" score="-INFINITY"><expression id="l1e" attribute="#uname" operation="eq" value="ora1"/></rule></rsc_location>
<rsc_location id="l2" rsc="kill-ora2"><rule id="l2r" score="-INFINITY"><expression id="l2e" attribute="#uname" operation="eq" value="ora2"/></rule></rsc_location>
</constraints>
</configuration>
</cib>
