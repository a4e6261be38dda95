package node

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"runtime/debug"
	"slices"
	"sync/atomic"
	"time"

	"choir.example/privacy/seal"
)

// clockError adds this machine's time to an error about an expired or not yet valid certificate.
func clockError(err error, now time.Time) error {
	if !errors.Is(err, seal.ErrExpired) {
		return err
	}
	return fmt.Errorf("%w; this machine's clock says %s, set it if that is wrong", err,
		now.UTC().Format("2006-01-02 15:04:05 MST"))
}

// clock is the machine's clock with a lower bound: it never returns a time before this program was
// built or the node was certified. So a machine without a battery clock can connect before it has
// reached a time server.
type clock struct {
	now   func() time.Time
	floor atomic.Int64 // Unix milliseconds
}

func newClock(now func() time.Time, floor time.Time) *clock {
	c := &clock{now: now}
	c.atLeast(builtAt())
	c.atLeast(floor)
	return c
}

// atLeast raises the lower bound.
func (c *clock) atLeast(t time.Time) {
	for old := c.floor.Load(); t.UnixMilli() > old &&
		!c.floor.CompareAndSwap(old, t.UnixMilli()); old = c.floor.Load() {
	}
}

// Now returns the time.
func (c *clock) Now() time.Time {
	now, floor := c.now(), time.UnixMilli(c.floor.Load())
	if now.Before(floor) {
		return floor
	}
	return now
}

// builtAt returns the time of the commit from which this program was built, zero if unknown.
func builtAt() time.Time {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return time.Time{}
	}
	i := slices.IndexFunc(info.Settings,
		func(s debug.BuildSetting) bool { return s.Key == "vcs.time" })
	if i < 0 {
		return time.Time{}
	}
	t, _ := time.Parse(time.RFC3339, info.Settings[i].Value)
	return t
}

// issued returns when the newest certificate of a chain was made.
func issued(chain [][]byte) (t time.Time) {
	for _, der := range chain {
		if c, err := x509.ParseCertificate(der); err == nil && c.NotBefore.After(t) {
			t = c.NotBefore
		}
	}
	return t
}

// sayClock makes a TLS configuration mention this machine's time in errors about expired
// certificates.
func sayClock(config *tls.Config, now func() time.Time) *tls.Config {
	verify := config.VerifyConnection
	config.VerifyConnection = func(cs tls.ConnectionState) error {
		return clockError(verify(cs),
			now())
	}
	return config
}

// openClock makes the node tell the time by its clock.
func (n *Node) openClock() error {
	n.clock = newClock(n.deps.Now, issued(n.id.chain))
	if taken, now := n.clock.Now(), n.deps.Now(); taken.After(now) {
		// read in this order: a correct clock advances in between
		n.deps.Log.Warn("this machine's clock must be wrong; using a later time", "clock", now,
			"taken", taken)
	}
	n.deps.Now = n.clock.Now
	return nil
}
