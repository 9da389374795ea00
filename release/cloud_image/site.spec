Name: example-site
Version: 1
Release: 1
Summary: The nginx configuration of the example site
License: Apache-2.0
BuildArch: noarch

%description
The playbook installs this with dnf.

%install
mkdir -p %{buildroot}/etc/nginx/conf.d
echo 'server { listen 80; root /srv/www; add_header X-Node $hostname; }' >%{buildroot}/etc/nginx/conf.d/site.conf

%files
/etc/nginx/conf.d/site.conf
