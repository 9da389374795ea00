"""The parameter names of many agents in ClusterLabs' resource-agents, from their metadata (versions 4.1 to 4.16)."""

#: Parameter names by agent type.
PARAMETERS = {
    name: parameters.split()
    for name, parameters in {
        "pgsql": """
        archive_cleanup_command check_wal_receiver config crm_attr_timeout ctl_opt external_standby_node_list
        logfile master_ip monitor_password monitor_sql monitor_user node_list pgctl pgdata pgdb pgdba pghost
        pglibs pgport primary_conninfo_opt psql recovery_end_command rep_mode replication_slot_name repuser
        restart_on_promote restore_command socketdir start_opt stop_escalate stop_escalate_in_slave tmpdir
        xlog_check_count""",
        "mysql": """
        additional_parameters binary client_binary config datadir enable_creation evict_outdated_slaves group
        log max_slave_lag pid reader_attribute replication_master_ssl_ca replication_master_ssl_cert
        replication_master_ssl_key replication_passwd replication_port replication_require_ssl replication_user
        socket test_passwd test_table test_user user""",
        "mariadb": """
        additional_parameters binary client_binary config datadir enable_creation group log node_list pid
        replication_master_ssl_ca replication_master_ssl_cert replication_master_ssl_key replication_passwd
        replication_port replication_require_ssl replication_user socket test_passwd test_table test_user user""",
        "nfsserver": """
        nfs_init_script nfs_ip nfs_no_notify nfs_notify_foreground nfs_server_scope nfs_shared_infodir
        nfs_smnotify_retry_time nfsv4_only rpcpipefs_dir""",
        "nfsnotify": "notify_args source_host",
        "VirtualDomain": """
        autoset_utilization_cpu autoset_utilization_host_memory autoset_utilization_hv_memory backingfile
        config copyindirs force_stop hypervisor migrate_options migrateport migrateuri migration_downtime
        migration_network_suffix migration_speed migration_transport migration_user monitor_scripts remoteuri
        save_config_on_stop shutdown_mode snapshot start_resources stateless sync_config_on_stop
        unset_utilization_cpu unset_utilization_host_memory unset_utilization_hv_memory""",
        "SAPInstance": """
        AUTOMATIC_RECOVER DIR_EXECUTABLE DIR_PROFILE ERS_InstanceName ERS_START_PROFILE IS_ERS InstanceName
        MINIMAL_PROBE MONITOR_SERVICES POST_START_USEREXIT POST_STOP_USEREXIT PRE_START_USEREXIT
        PRE_STOP_USEREXIT SHUTDOWN_METHOD START_PROFILE START_WAITTIME""",
        "SAPDatabase": """
        AUTOMATIC_RECOVER DBINSTANCE DBJ2EE_ONLY DBOSUSER DBTYPE DB_JARS DIR_BOOTSTRAP DIR_EXECUTABLE
        DIR_SECSTORE JAVA_HOME MONITOR_SERVICES NETSERVICENAME POST_START_USEREXIT POST_STOP_USEREXIT
        PRE_START_USEREXIT PRE_STOP_USEREXIT SID STRICT_MONITORING""",
        "oracle": "clear_backupmode home ipcrm monpassword monprofile monuser shutdown_method sid user",
        "oralsnr": "home listener sid tns_admin tns_svc_name user",
        "portblock": """
        action direction firewall ip method portno protocol reset_local_on_unblock_stop status_check
        sync_script tickle_dir""",
        "iSCSITarget": """
        additional_parameters allowed_initiators implementation incoming_password incoming_username iqn
        iser_portals portals tid""",
        "iSCSILogicalUnit": """
        additional_parameters allowed_initiators block_size emulate_3pc emulate_caw emulate_tpu implementation
        lio_iblock liot_bstype lun path product_id scsi_id scsi_sn scst_bstype target_iqn tgt_bsoflags
        tgt_bsopts tgt_bstype tgt_device_type vendor_id write_cache""",
        "galera": """
        additional_parameters binary check_passwd check_passwd_use_empty check_user client_binary
        cluster_host_map config datadir enable_creation group log pid socket two_node_mode user
        wsrep_cluster_address""",
        "redis": """
        bin client_bin config pidfile_name port rundir socket_name tunnel_host tunnel_port_map user
        wait_last_known_master""",
        "nginx": """
        configfile external_monitor30_cmd httpd options port status10regex status10url test20conffile
        test20name test20regex test20url testclient""",
        "tomcat": """
        catalina_base catalina_home catalina_opts catalina_out catalina_pid catalina_rotate_log
        catalina_rotatetime catalina_tmpdir force_systemd java_endorsed_dirs java_home java_opts logging_config
        logging_manager max_stop_time script_log statusurl tomcat_name tomcat_start_opts tomcat_start_script
        tomcat_stop_timeout tomcat_suspend_trialcount tomcat_user""",
        "named": """
        host host_options monitor_ip monitor_request monitor_response named named_config named_keytab_file
        named_options named_pidfile named_rootdir named_user rndc rndc_options""",
        "Route": "destination device family gateway source table",
        "LVM": "exclusive partial_activation tag volgrpname",
        "CTDB": """
        ctdb_binary ctdb_config_dir ctdb_dbdir ctdb_debuglevel ctdb_logfile ctdb_manages_samba
        ctdb_manages_winbind ctdb_max_open_files ctdb_monitor_free_memory ctdb_recovery_lock ctdb_rundir
        ctdb_samba_skip_share_check ctdb_service_nmb ctdb_service_smb ctdb_service_winbind ctdb_socket
        ctdb_start_as_disabled ctdb_timeout ctdbd_binary smb_conf smb_fileid_algorithm smb_idmap_backend
        smb_passdb_backend smb_private_dir""",
        "ZFS": "importargs importforce pool",
        "aws-vpc-move-ip": """
        address auth_type awscli awscli_timeout curl_retries curl_sleep iflabel interface ip lookup_type monapi
        profile region routing_table routing_table_role""",
        "azure-lb": "listen nc port",
        "IPsrcaddr": "cidr_netmask destination ipaddress metric pref proto table",
        "slapd": """
        bind_dn config group ignore_suffix ldapsearch maxfiles parameters password pidfile services slapd
        stop_escalate user watch_suffix""",
        "postfix": "binary config_dir parameters",
        "dovecot": "binary config_file parameters pid_file",
        "docker": (
            "allow_pull force_kill image monitor_cmd mount_points name query_docker_health reuse run_cmd run_opts"
        ),
        "podman": "allow_pull drop_in_dependency force_kill image monitor_cmd mount_points name reuse run_cmd run_opts",
        "MailTo": "email subject",
        "db2": """
        admin dblist dbpartitionnum instance monitor_retries monitor_retries_sleep monitor_retry_all_errors
        skip_basic_sql_health_check""",
        "rabbitmq-cluster": "set_policy",
        "symlink": "backup_suffix link target",
        "Squid": "debug_log debug_mode squid_conf squid_exe squid_opts squid_pidfile squid_port squid_stop_timeout",
        "dhcpd": "binary chrooted chrooted_path config group includes interface leases pid user",
        "conntrackd": "binary config",
        "ethmonitor": """
        arping_cache_entries arping_count arping_timeout infiniband_device infiniband_port interface
        link_status_only multiplier name pktcnt_timeout repeat_count repeat_interval""",
        "IPaddr": """
        ARP_BACKGROUND ARP_INTERVAL_MS ARP_NETMASK ARP_REPEAT broadcast cidr_netmask iflabel ip
        local_start_script local_stop_script lvs_support nic""",
        "mdraid": "force_clones force_stop md_dev mdadm_conf wait_for_udev",
        "Raid1": "force_clones force_stop homehost raidconf raiddev udev",
        "sg_persist": """
        binary devs master_score_base master_score_delay master_score_dev_factor required_devs_nof
        reservation_type""",
        "mpathpersist": """
        binary devs master_score_base master_score_delay master_score_dev_factor required_devs_no
        reservation_type""",
        "rsyncd": "binpath bwlimit conffile",
        "asterisk": "additional_parameters binary canary_binary config group maxfiles monitor_sipuri realtime user",
        "kamailio": """
        binary conffile extra_options kamctl kamctlrc kamgroup kamuser listen_address monitoring_ip pidfile
        port proto sipsak""",
        "varnish": """
        backend_file backend_size backend_type client_binary config listen_address max_locked_memory
        maxfiles mgmt_address name pid secret thread_pool_max thread_pool_min thread_pool_timeout
        threads_pools ttl varnish_group varnish_user""",
        "gcp-vpc-move-vip": "alias_ip alias_range_name hostlist project serviceaccount stackdriver_logging",
        "awsvip": "api_delay auth_type awscli curl_retries curl_sleep interface profile region secondary_private_ip",
        "awseip": """
        allocation_id api_delay auth_type awscli curl_retries curl_sleep elastic_ip private_ip_address
        profile region""",
        "lvmlockd": "adopt pidfile socket_path syslog_priority",
        "clvm": "activate_vgs daemon_options exclusive with_cmirrord",
        "crypt": "crypt_dev crypt_type encrypted_dev force_stop key_file use_clevis",
        "minio": "address binary confdir pidfile volumepaths",
        "proftpd": "binary conffile curl_binary curl_url pidfile test_pass test_user",
        "vsftpd": "binpath conffile pidfile",
        "nvmet-port": "addr addr_fam nqns port_id svcid type",
        "nvmet-subsystem": "allowed_initiators nqn serial",
        "nvmet-namespace": "backing_path namespace_id nguid nqn uuid",
        "Xen": """
        allow_mem_management autoset_utilization_cpu autoset_utilization_hv_memory monitor_scripts name
        node_ip_attribute reserved_Dom0_memory shutdown_acpi shutdown_timeout xmfile""",
        "lxc": "config container log use_screen",
        "ganesha-nfs": """
        access_type anongid anonuid clients config_file enable_nlm export_id export_path fsal grace_period
        lease_lifetime log_file log_level nfs_ip nfs_port pid_file protocols pseudo recovery_dir runtime_dir
        sectype server_scope squash start_timeout""",
        "docker-compose": "binpath dirpath ymlfile",
        "syslog-ng": """
        configfile control_file kill_term_timeout persist_file pidfile qdisk_dir start_opts syslog_ng_binary
        syslog_ng_ctl""",
        # Agents that their vendors ship.
        **dict.fromkeys(
            ("SAPHana", "SAPHanaController", "SAPHanaTopology"),
            """
        AUTOMATED_REGISTER DIR_EXECUTABLE DIR_PROFILE DUPLICATE_PRIMARY_TIMEOUT HANA_CALL_TIMEOUT INSTANCE_PROFILE
        InstanceNumber PREFER_SITE_TAKEOVER SAPHanaFilter SID""",
        ),
        "pgsqlms": "bindir datadir maxlag pgdata pghost pgport recovery_template start_opts system_user",
    }.items()
}
