package cluster

import "choir.example/privacy/seal"

// A coordinator serves all of these protocols on one port. The client selects one by name during
// the TLS handshake (ALPN).
const (
	ProtoGRPC   = "h2"
	ProtoRaft   = "choir-raft"
	ProtoGossip = "choir-gossip"
	ProtoHTTP   = "http/1.1" // used by the web console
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
