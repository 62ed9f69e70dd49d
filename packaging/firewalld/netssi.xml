<?xml version="1.0" encoding="utf-8"?>
<service>
  <short>netssi</short>
  <description>The nodes of a netssi cluster talk to each other (TLS), and send packets of clients on to nodes behind a router (VXLAN). What comes for the cluster's address is a rule of its own, see netssi's INSTALL.md.</description>
  <port protocol="tcp" port="7946"/>
  <port protocol="udp" port="7948"/>
</service>
