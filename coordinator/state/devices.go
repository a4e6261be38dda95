package state

import "choir.example/internal/protocol/device"

// Member returns an enrolled node or device. The result has no Key if there is none of that name.
func (s *State) Member(name string) Node {
	if device.IsName(name) {
		return s.Devices[name]
	}
	return s.Nodes[name]
}

// DeviceCount returns the number of devices that are enrolled and not revoked.
func (s *State) DeviceCount() int { return len(s.Devices) }

// putMember stores a node or device.
func (t *transition) putMember(name string, n Node) {
	if device.IsName(name) {
		t.Devices = put(t.Devices, name, n)
		return
	}
	t.Nodes = put(t.Nodes, name, n)
}
