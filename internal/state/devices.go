package state

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"choir.example/internal/protocol/device"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

const (
	// deviceLife is how long a device stays enrolled after its last recorded enrolment or renewal.
	deviceLife = 120 * 24 * time.Hour
	// maxExpired is the maximum number of devices in one audit record.
	maxExpired = 1000
)

// Member returns an enrolled node or device, revoked or not. The result has no Key if there is none
// of that name.
func (s *State) Member(name string) Node {
	if !device.IsName(name) {
		return s.Nodes[name]
	}
	n, ok := s.Devices.Get(name)
	if !ok {
		n, _ = s.RevokedDevices.Get(name)
	}
	return n
}

// DeviceCount returns the number of devices that are enrolled and not revoked.
func (s *State) DeviceCount() int { return s.Devices.Len() }

// deviceNames returns the sorted names of the selected devices, omitting revoked ones.
func (s *State) deviceNames(selected func(Node) bool) (names []string) {
	for name, n := range s.Devices.All() {
		if selected(n) {
			names = append(names, name)
		}
	}
	return names
}

// HighestDeviceSpending returns the spending of the device with the highest epsilon, whether or not
// it is still enrolled. The second result is false if no device has spent any budget.
func (s *State) HighestDeviceSpending(delta float64) (audit.Spending, bool) {
	charged := map[string]bool{}
	for _, account := range s.Ledger.Accounts {
		for name := range account.Paid {
			if device.IsName(name) {
				charged[name] = true
			}
		}
	}
	if len(charged) == 0 {
		return audit.Spending{}, false
	}
	return slices.MaxFunc(s.Ledger.Spending(slices.Sorted(maps.Keys(charged)), delta),
		func(a, b audit.Spending) int { return cmp.Compare(a.Epsilon, b.Epsilon) }), true
}

// putRevoked stores a node or device as revoked.
func (t *transition) putRevoked(name string, n Node) {
	n.Revoked = true
	if device.IsName(name) {
		t.Devices, t.RevokedDevices = t.Devices.Without(name), t.RevokedDevices.With(name, n)
		return
	}
	t.Nodes = put(t.Nodes, name, n)
	t.Roster++
}

// renewDevice postpones a device's expiry. It writes no audit record, because that would show
// permanently when a person uses the app.
func (t *transition) renewDevice(c *choirv1.RenewDevice) error {
	n, ok := t.Devices.Get(c.Name)
	if !ok {
		return fmt.Errorf("%w: device %.64q is not enrolled, or was revoked", ErrState, c.Name)
	}
	n.Renewed = max(n.Renewed, c.TimeMs)
	t.Devices = t.Devices.With(c.Name, n)
	return checkTime(c.TimeMs)
}

// Expired returns the devices and device tokens that an ExpireDevices command would remove at the
// given time, in Unix milliseconds. A used token also stays until it expires, so that its device
// can repeat a request whose reply was lost.
func (s *State) Expired(ms int64) (devices, tokens []string) {
	for id, token := range s.DeviceTokens.All() {
		if ms > token.Expires {
			tokens = append(tokens, id)
		}
	}
	return s.deviceNames(func(n Node) bool { return ms-n.Renewed > deviceLife.Milliseconds() }), tokens
}

// expireDevices removes idle devices and expired device tokens. Revocations, orders and the ledger
// stay as they are.
func (t *transition) expireDevices(c *choirv1.ExpireDevices) error {
	devices, tokens := t.Expired(c.TimeMs)
	for _, id := range tokens {
		t.DeviceTokens = t.DeviceTokens.Without(id)
	}
	for _, name := range devices {
		t.Devices = t.Devices.Without(name)
	}
	for names := range slices.Chunk(devices, maxExpired) {
		t.recordDate(c.TimeMs)
		t.record(&audit.DevicesExpired{Devices: names})
	}
	return checkTime(c.TimeMs)
}
