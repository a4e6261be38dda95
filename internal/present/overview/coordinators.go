package overview

import (
	"fmt"
	"time"

	choirv1 "choir.example/proto/choir/v1"
)

// CertificateWarningPeriod is how long before their end the certificates of coordinators and the
// root cause a warning.
const CertificateWarningPeriod = 60 * 24 * time.Hour

// Unreachable is the state of a coordinator that does not answer.
const Unreachable = "unreachable"

// CoordinatorAlerts returns the concerns about coordinators. They need no leader, so choir status
// also finds them by itself when there is none.
func CoordinatorAlerts(replicas []*choirv1.ReplicaStatus, now time.Time) (all []*choirv1.Concern) {
	for _, r := range replicas {
		switch {
		case r.State == Unreachable:
			all = append(all, &choirv1.Concern{Kind: Coordinator, Critical: true,
				Text: fmt.Sprintf("coordinator %s at %s does not answer", r.Name, r.Address),
				Cure: fmt.Sprintf("start it; if its disk is lost, run choir cluster remove %s and let it "+
					"join again", r.Name)})
		case r.Trouble != "":
			all = append(all, &choirv1.Concern{Kind: Coordinator,
				Text: fmt.Sprintf("coordinator %s: %s", r.Name, r.Trouble),
				Cure: "read its log; a remark on its disk ends when it is restarted"})
		}
		if r.ExpiresMs > 0 {
			all = append(all, CertificateAlert("the certificate of coordinator "+r.Name,
				time.UnixMilli(r.ExpiresMs), now, CertificateWarningPeriod,
				"choir cluster renew "+r.Name+" --root-key FILE")...)
		}
	}
	return all
}

// CertificateAlert returns a concern if a certificate ends within the notice. It is critical in the
// last week.
func CertificateAlert(
	what string, ends, now time.Time, notice time.Duration, hint string,
) []*choirv1.Concern {
	left, verb := ends.Sub(now), " ends "
	if left >= notice {
		return nil
	}
	if left <= 0 {
		verb = " ended "
	}
	return []*choirv1.Concern{{Kind: Certificate, Critical: left < 7*24*time.Hour, Cure: hint,
		Text: what + verb + RelativeTime(ends.UnixMilli(), now.UnixMilli())}}
}
