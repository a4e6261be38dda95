package node

import (
	"testing"

	"choir.example/node/internal/fedtest"
	choirv1 "choir.example/proto/choir/v1"
)

// A coordinator gets only one probe per update, only after the last step, and cannot influence its
// contents.
func TestGuardOneProbeForAnUpdate(t *testing.T) {
	t.Parallel()
	const stepProbe = choirv1.Step_STEP_PROBE
	withPuppet(t, 4, func(t *testing.T, c *puppet, all []*member) {
		a := c.open(c.task(1, 1, 1), stepConfirm, all...)
		early, restarted := all[2], all[3]
		certificate := fedtest.Must(a.roster.Groups[0].Certificate(a.all(stepConfirm)))
		c.change(func() {
			c.replies[slotOf(early.name, a.Key, stepConfirm)] = &choirv1.ExchangeReply{Step: stepProbe}
		})
		c.restart(restarted)
		for i, m := range []*member{all[0], all[1], restarted} {
			c.ask(m, a.Task, stepUnmask, certificate)
			c.ask(m, a.Task, stepProbe, make([]byte, 1000*i))
		}
		c.settle()
		c.wantDecline(early, a.Task, stepProbe, "(probe after confirm)")
		c.wantDecline(restarted, a.Task, stepProbe, "the node has restarted")

		probes := a.all(stepProbe)
		if probes.Senders() != 0b11 || [32]byte(probes[0]) != [32]byte(probes[1]) {
			t.Fatalf("nodes with other rows and questions sent %x", probes)
		}
		c.ask(all[0], a.Task, stepProbe+1, nil)
		c.settle()
		c.wantDecline(all[0], a.Task, stepProbe+1, "after probe)")
	})
}
