<?xml version="1.0" encoding="utf-8"?>
<service>
  <short>netssi</short>
  <description>Traffic between netssi nodes (TLS), client packets forwarded to nodes behind a router (VXLAN), and the replication of volumes (TCP inside ESP). Each port of a virtual IP needs a separate rule; see share/doc/netssi/how-to/install.md.</description>
  <port protocol="tcp" port="7946"/>
  <port protocol="udp" port="7948"/>
  <port protocol="tcp" port="29000-29999"/>
  <protocol value="esp"/>
</service>
