package cluster

import "choir.example/privacy/seal"

// Application protocols (ALPN) on a coordinator's only port.
const (
	ProtoGRPC   = "h2"
	ProtoRaft   = "choir-raft"
	ProtoGossip = "choir-gossip"
	ProtoHTTP   = "http/1.1" // the console, for browsers
)

// Protocols lists the application protocols in order of preference.
func Protocols() []string { return []string{ProtoGRPC, ProtoRaft, ProtoGossip, ProtoHTTP} }

// CallerName describes a caller in logs and errors.
func CallerName(id seal.Identity) string {
	if id.Role == seal.RoleNone {
		return "a caller without a certificate"
	}
	return string(id.Role) + " " + id.Name
}
