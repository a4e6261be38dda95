package overview

import (
	"fmt"
	"time"

	choirv1 "choir.example/proto/choir/v1"
)

// CertificateWarningPeriod is how long before expiry a coordinator's certificate or the root
// certificate raises an alert.
const CertificateWarningPeriod = 60 * 24 * time.Hour

// Unreachable is the state of a coordinator that does not respond.
const Unreachable = "unreachable"

// CoordinatorAlerts returns the alerts about coordinators. It does not depend on a leader, so choir
// status calls it directly when there is no leader.
func CoordinatorAlerts(replicas []*choirv1.ReplicaStatus, now time.Time) (all []*choirv1.Concern) {
	for _, r := range replicas {
		switch {
		case r.State == Unreachable:
			all = append(all, &choirv1.Concern{Kind: Coordinator, Critical: true,
				Text: fmt.Sprintf("coordinator %s at %s is not responding", r.Name, r.Address),
				Cure: fmt.Sprintf("start the coordinator; if its disk is lost, run choir cluster remove %s "+
					"and let it join again", r.Name)})
		case r.Trouble != "":
			all = append(all, &choirv1.Concern{Kind: Coordinator,
				Text: fmt.Sprintf("coordinator %s: %s", r.Name, r.Trouble),
				Cure: "check the coordinator's log; to clear a disk alert, restart the coordinator"})
		}
		if r.ExpiresMs > 0 {
			all = append(all, CertificateAlert("the certificate of coordinator "+r.Name,
				time.UnixMilli(r.ExpiresMs), now, CertificateWarningPeriod,
				"run choir cluster renew "+r.Name+" --root-key FILE")...)
		}
	}
	return all
}

// CertificateAlert returns an alert if a certificate expires within the notice period. The alert is
// critical if less than a week remains. The first argument names the certificate in the alert's
// text, and hint is the suggested fix.
func CertificateAlert(
	what string, ends, now time.Time, notice time.Duration, hint string,
) []*choirv1.Concern {
	left, verb := ends.Sub(now), " expires "
	if left >= notice {
		return nil
	}
	if left <= 0 {
		verb = " expired "
	}
	return []*choirv1.Concern{{Kind: Certificate, Critical: left < 7*24*time.Hour, Cure: hint,
		Text: what + verb + RelativeTime(ends.UnixMilli(), now.UnixMilli())}}
}
