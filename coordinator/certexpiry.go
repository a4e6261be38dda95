package coordinator

import (
	"context"
	"time"

	"choir.example/internal/platform/pause"
	"choir.example/internal/present/overview"
)

const (
	expiryNotice          = overview.CertificateWarningPeriod
	expiryWarningInterval = 24 * time.Hour
)

// warnOfExpiry logs a warning once a day if this coordinator's certificates or the root certificate
// expire soon.
func (c *Coordinator) warnOfExpiry(ctx context.Context) {
	for ctx.Err() == nil {
		c.warnIfExpiring()
		pause.For(ctx, expiryWarningInterval)
	}
}

func (c *Coordinator) warnIfExpiring() {
	own, now := c.certificates.Load(), c.deps.Now()
	if own.expires.Sub(now) < expiryNotice {
		c.deps.Log.Warn("this coordinator's certificates expire soon", "expires", own.expires,
			"cure", "choir cluster renew "+c.cfg.Name+" --root-key FILE")
	}
	if own.root.NotAfter.Sub(now) < expiryNotice {
		c.deps.Log.Warn("the root certificate expires soon", "expires", own.root.NotAfter,
			"cure", "choir cluster rotate-root --root-key OLD --new-root-key NEW")
	}
}
