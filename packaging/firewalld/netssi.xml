<?xml version="1.0" encoding="utf-8"?>
<service>
  <short>netssi</short>
  <description>Traffic between netssi nodes (TLS), and client packets forwarded to nodes behind a router (VXLAN). The virtual IP needs a separate rule; see share/doc/netssi/how-to/install.md.</description>
  <port protocol="tcp" port="7946"/>
  <port protocol="udp" port="7948"/>
</service>
