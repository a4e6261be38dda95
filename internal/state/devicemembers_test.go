package state_test

import (
	"fmt"
	"runtime"
	"testing"

	"choir.example/internal/protocol"
	"choir.example/internal/protocol/device"
	"choir.example/internal/state"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// withMembers returns a state with n members of a role, their tokens and their audit records.
func withMembers(role string, n int) *state.State {
	s := state.New()
	s.Cluster, s.Protocol = "shop", protocol.Current
	var log audit.Builder
	for i := range n {
		id := fmt.Sprint("old-", i)
		key := digestOf(id)
		if role == device.Role {
			s.Devices = s.Devices.With(device.Name(key), state.Node{Key: key})
			s.DeviceTokens = s.DeviceTokens.With(id, state.Token{Key: key})
		} else {
			s.Nodes[id], s.Tokens[id] = state.Node{Key: key}, state.Token{Key: key}
		}
		log.Add(audit.Encode(&audit.TokenCreated{ID: id, Role: role}))
		log.Add(audit.Encode(&audit.Enrolled{Node: id, Key: key, Token: id}))
	}
	s.Log = log.Log()
	return s
}

// enrolAnother creates a token and enrols a member with it.
func enrolAnother(t testing.TB, s *state.State, role string) *state.State {
	id := fmt.Sprint("new-", s.Index)
	name, key := id, digestOf(id)
	if role == device.Role {
		name = device.Name(key)
	}
	for _, c := range []*choirv1.Command{
		{Body: &choirv1.Command_CreateToken{CreateToken: &choirv1.CreateToken{
			Id: id, SecretHash: key, ExpiresMs: 2, Role: role}}},
		{Body: &choirv1.Command_Enrol{Enrol: &choirv1.Enrol{
			TokenId: id, SecretHash: key, Name: name, PublicKey: key, TimeMs: 1}}},
	} {
		b, err := state.Encode(c)
		if err == nil {
			s, err = state.Apply(s, s.Index+1, 1, b)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	return s
}

func BenchmarkTokenAndEnrolment(b *testing.B) {
	for _, role := range []string{device.Role, "node"} {
		for _, n := range []int{1000, 100_000} {
			b.Run(fmt.Sprint(role, "/", n), func(b *testing.B) {
				start := withMembers(role, n)
				s := start
				for b.Loop() {
					// Start again after one chunk of the log, so that the fleet keeps its size.
					if s = enrolAnother(b, s, role); s.Index == 256 {
						s = start
					}
				}
			})
		}
	}
}

func TestEnrollingADeviceDoesNotCopyTheFleet(t *testing.T) {
	allocated := func(n int) uint64 {
		s := withMembers(device.Role, n)
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		for range 128 {
			s = enrolAnother(t, s, device.Role)
		}
		runtime.ReadMemStats(&after)
		return after.TotalAlloc - before.TotalAlloc
	}
	if small, large := allocated(100), allocated(10_000); large > 2*small {
		t.Errorf("%d bytes with 100 devices, but %d with 10,000", small, large)
	}
}

func TestSpendingOfAnExpiredDeviceStaysVisible(t *testing.T) {
	states := history(t, load(t, "devicemembers").entries(t))
	expire, _ := command("expire_devices { time_ms: 2000000000000 }")
	last := states[len(states)-1]
	s, err := state.Apply(last, last.Index+1, 1, expire)
	spent, _ := restore(t, snap(t, s)).HighestDeviceSpending(1e-5)
	if err != nil || s.DeviceCount() > 0 || spent.Epsilon == 0 {
		t.Errorf("%d devices, spending %+v, error %v", s.DeviceCount(), spent, err)
	}
}
