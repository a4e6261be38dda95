package state_test

import (
	"crypto/ed25519"
	"regexp"
	"strconv"
	"testing"
	"time"

	"choir.example/internal/state"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

var orderForm = regexp.MustCompile(`\$(recall|confirm)\((\w+) (\w+)\)`)

// ordered expands two macros. $recall(ROLE VERSION) is the next order, which recalls a release of
// the model "buyer". $confirm(NODE SIGNER) is a confirmation of the last order.
func (e *telling) ordered(text string) string {
	return orderForm.ReplaceAllStringFunc(text, func(m string) string {
		p := orderForm.FindStringSubmatch(m)
		if p[1] == "confirm" {
			o := e.before.Orders[len(e.before.Orders)-1].Order
			c := audit.Confirmation{Node: p[2], Order: o.Number, Outcome: audit.OutcomeDone, TimeMS: 1}
			c.Sign(o.Digest(), ed25519.NewKeyFromSeed(digestOf("key of "+p[3])))
			return quoted(audit.Encode(&audit.OrdersConfirmed{Confirmations: []audit.Confirmation{c}}))
		}
		version, _ := strconv.ParseUint(p[3], 10, 64)
		return e.recallOrder(seal.Role(p[2]), "buyer", version)
	})
}

// recallOrder returns a recall order signed by otto, followed by the time field of the command that
// issues it.
func (e *telling) recallOrder(role seal.Role, model string, version uint64) string {
	at := theRoot().Certificate().NotBefore.Add(24 * time.Hour)
	r, _ := e.before.Release(model, version)
	chain, err := theRoot().Certify(role, "otto", keyOf("otto"), at, time.Hour)
	if err != nil {
		panic(err)
	}
	o := &audit.Order{Cluster: "shop", Number: e.before.NextOrder(), Action: audit.OrderRecall,
		Reason: "why", Model: model, Version: version, Job: r.Job, Blobs: r.Blobs(), By: "otto",
		TimeMS: at.UnixMilli()}
	o.Sign(&seal.Credential{Chain: chain, Key: ed25519.NewKeyFromSeed(digestOf("key of otto"))})
	return quoted(audit.Encode(o)) + " time_ms: " + strconv.FormatInt(o.TimeMS, 10)
}

// An older coordinator treats a confirmation with gaps as an unknown outcome, so all coordinators
// must reject it before protocol 4.
func TestGapsNeedProtocol4(t *testing.T) {
	key := ed25519.NewKeyFromSeed(digestOf("key of a"))
	o := &audit.Order{Number: 1, Action: audit.OrderErase, Nodes: []string{"a"}}
	c := audit.Confirmation{Node: "a", Order: 1, Outcome: audit.OutcomeDone, Gaps: audit.NoGaps,
		TimeMS: 1}
	c.Sign(o.Digest(), key)
	for speaks, want := range map[uint32]int{3: 0, 4: 1} {
		s := &state.State{Protocol: speaks, Orders: audit.Orders{}.With(o, 0, nil),
			Nodes: map[string]state.Node{"a": {Key: key[32:]}}}
		if fresh, err := s.SiftConfirmations([]audit.Confirmation{c}); len(fresh) != want {
			t.Errorf("protocol %d: %v, %v", speaks, fresh, err)
		}
	}
}

func TestNewActionsWaitForAllCoordinators(t *testing.T) {
	for action, want := range map[string]uint32{
		audit.OrderErase: 3, audit.OrderEraseDevice: 6, audit.OrderClose: 6,
	} {
		give := &choirv1.GiveOrder{Record: audit.Encode(&audit.Order{Action: action})}
		got := state.Needs(&choirv1.Command{Body: &choirv1.Command_GiveOrder{GiveOrder: give}})
		if got != want {
			t.Errorf("%s needs protocol %d, want %d", action, got, want)
		}
	}
}
