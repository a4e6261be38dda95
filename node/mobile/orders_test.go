package mobile_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"choir.example/internal/protocol/device"
	"choir.example/internal/rpc"
	"choir.example/internal/testutil/tier"
	"choir.example/node"
	"choir.example/node/mobile"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// orderWipe issues the federation's first order. The result reports whether the device is done.
func (s *shop) orderWipe(n *mobile.Node) (isDone func() bool) {
	by, err := s.Credential(seal.RoleOfficer, "olga")
	s.ok(err)
	o := &audit.Order{Cluster: "test", Number: 1, Action: audit.OrderEraseDevice, By: "olga",
		Nodes: []string{s.status(n).Name}, TimeMS: time.Now().UnixMilli()}
	o.Sign(by)
	conn, err := rpc.Dial(s.Addresses()[0], s.network.Dialer("olga"),
		seal.ClientTLS(by, s.Root(), time.Now, "h2", nil))
	s.ok(err)
	s.Cleanup(func() { conn.Close() })
	orders, ctx := choirv1.NewOrdersClient(conn), s.Context()
	s.ok(errorOf(orders.Give(ctx, &choirv1.GiveOrderRequest{Record: audit.Encode(o)})))
	return func() bool {
		list, err := orders.List(ctx, &choirv1.ListOrdersRequest{Action: audit.OrderErase})
		s.ok(err)
		return len(list.Orders[0].Checked) == 1
	}
}

func TestOrderErasesTheWholeDevice(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	const ownerless = `{"name": "taps", "unit": "tap", "label": "hit", "columns": [
		{"name": "at", "kind": "time"}, {"name": "x", "kind": "numeric", "max": 1},
		{"name": "hit", "kind": "boolean", "required": true}]}`
	for _, call := range []string{"work", "leave"} {
		t.Run(call, func(t *testing.T) {
			t.Parallel()
			s, now := newFleet(t), time.Now()
			tap := func(after time.Duration) string {
				return fmt.Sprintf(`{"at": %q, "x": 1, "hit": true}`, now.Add(after).Format(time.RFC3339))
			}
			n, dir := s.install(9, "")
			s.ok(errors.Join(n.SetSchema(ownerless), n.SetSchema(purchases)))
			s.says(`"added":1`)(n.AddRows("taps", tap(time.Hour), ""))
			derived := filepath.Join(dir, ".new-derived")
			s.ok(os.WriteFile(derived, []byte("derived"), 0o600))
			isDone := s.orderWipe(n)
			if call == "work" {
				s.says(`"done":true`)(n.Work(60))
				s.await("the confirmation", tier.Timeout, func(node.Status) bool { return isDone() })
			} else {
				s.ok(errors.Join(n.Leave(), n.Enrol(s.token(device.Role))))
			}
			if _, err := os.Stat(derived); err == nil || !isDone() {
				t.Errorf("derived file: %v; confirmed: %v", err, isDone())
			}
			s.says(`"added":0`)(n.AddRows("taps", tap(time.Hour), ""))
			s.says(`"added":0`)(n.AddRows("taps", `{"x": 1, "hit": true}`, ""))
			s.says(`"added":0`)(n.AddRows("purchases", newProduct, ""))
			s.hasRows(n, 0)

			s.says(`"added":1`)(n.AddRows("taps", tap(2*time.Hour), ""))
			s.ok(n.Close())
			n = s.open(deviceConfig(dir, ""))
			s.says(`"done":true`)(n.Work(60))
			s.hasRows(n, 1)
		})
	}
}
