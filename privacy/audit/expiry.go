package audit

import (
	"errors"
	"fmt"

	"choir.example/internal/protocol/device"
)

// kindDevicesExpired is the kind of DevicesExpired records.
const kindDevicesExpired Kind = 81

// DevicesExpired ends the membership of idle devices until they enrol again. It changes neither
// their privacy spending nor their open erasure orders. Revoked devices never expire.
type DevicesExpired struct {
	Devices []string
}

// Kind returns kindDevicesExpired.
func (*DevicesExpired) Kind() Kind { return kindDevicesExpired }

func (r *DevicesExpired) visit(v visitor) { list(v, &r.Devices, v.str) }

func (h *history) expireDevices(r *DevicesExpired) error {
	if len(r.Devices) == 0 {
		return errors.New("the expiry names no device")
	}
	for _, name := range r.Devices {
		if !device.IsName(name) || h.nodes[name] == nil || h.revoked[name] {
			return fmt.Errorf("node %.64q expired, but is revoked or is not an enrolled device", name)
		}
		delete(h.nodes, name)
		set(&h.enrolledAgain, name, true) // if it returns, its labels may differ
	}
	return nil
}
