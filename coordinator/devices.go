package coordinator

import (
	"context"
	"time"

	"choir.example/internal/platform/pause"
	"choir.example/internal/protocol/device"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

const (
	// expiryInterval is how often the leader looks for idle devices and expired device tokens.
	expiryInterval = time.Hour
	// renewalInterval is the minimum time between two recorded renewals of a device. Devices renew
	// their certificates twice a week, and most renewals should not cost a Raft entry.
	renewalInterval = 21 * 24 * time.Hour
)

// expireDevices removes idle devices and expired device tokens while this coordinator leads.
func (c *Coordinator) expireDevices(ctx context.Context) {
	for ctx.Err() == nil {
		now := c.deps.Now().UnixMilli()
		if devices, tokens := c.replica.State().Expired(now); len(devices)+len(tokens) > 0 {
			err := c.proposer.ProposeAsLeader(ctx, &choirv1.Command{Body: &choirv1.Command_ExpireDevices{
				ExpireDevices: &choirv1.ExpireDevices{TimeMs: now}}})
			if err != nil && ctx.Err() == nil {
				c.deps.Log.Warn("cannot remove idle devices", "error", err)
			}
		}
		pause.For(ctx, expiryInterval)
	}
}

// postponeExpiry records that a device has renewed its certificate. It ignores other nodes.
func (c *Coordinator) postponeExpiry(ctx context.Context, name string, n state.Node) error {
	now := c.deps.Now()
	if !device.IsName(name) || now.Sub(time.UnixMilli(n.Renewed)) < renewalInterval {
		return nil
	}
	return c.proposer.Commit(ctx, &choirv1.Command{Body: &choirv1.Command_RenewDevice{
		RenewDevice: &choirv1.RenewDevice{Name: name, TimeMs: now.UnixMilli()}}}, nil)
}

// countDevices returns the numbers of enrolled and online devices.
func (c *Coordinator) countDevices(ctx context.Context, s *state.State) (enrolled, online uint32) {
	if s.DeviceCount() == 0 {
		return 0, 0
	}
	for name, one := range c.presence.Survey(ctx, s, "", 0) {
		if _, ok := s.Devices.Get(name); ok && (one.Present() || one.Resting) {
			online++
		}
	}
	return uint32(s.DeviceCount()), online
}
