package overview

import (
	"fmt"
	"time"

	"choir.example/internal/present/advice"
	choirv1 "choir.example/proto/choir/v1"
)

// CertificateWarningPeriod is how long before expiry a coordinator's certificate or the root
// certificate raises an alert.
const CertificateWarningPeriod = 60 * 24 * time.Hour

// Unreachable is the state of a coordinator that does not respond.
const Unreachable = "unreachable"

// CoordinatorAlerts returns the alerts about coordinators. It does not depend on a leader, so choir
// status calls it directly when there is no leader.
func CoordinatorAlerts(replicas []*choirv1.ReplicaStatus, now time.Time) (all []Alert) {
	for _, r := range replicas {
		switch {
		case r.State == Unreachable:
			all = append(all, Alert{
				Concern: &choirv1.Concern{Kind: Coordinator, Critical: true,
					Text: fmt.Sprintf("coordinator %s at %s is not responding", r.Name, r.Address)},
				Fix: advice.New("start the coordinator; if its disk is lost, run ",
					advice.Choir("cluster remove NAME", r.Name), " and let it join again")})
		case r.Trouble != "":
			all = append(all, Alert{
				Concern: &choirv1.Concern{Kind: Coordinator,
					Text: fmt.Sprintf("coordinator %s: %s", r.Name, r.Trouble)},
				Fix: advice.New("check the coordinator's log; to clear a disk alert, restart the ",
					"coordinator")})
		}
		if r.ExpiresMs > 0 {
			all = append(all, CertificateAlert("the certificate of coordinator "+r.Name,
				time.UnixMilli(r.ExpiresMs), now, CertificateWarningPeriod,
				advice.New("run ", advice.Choir("cluster renew NAME --root-key FILE", r.Name)))...)
		}
	}
	return all
}

// CertificateAlert returns an alert if a certificate expires within the notice period. The alert is
// critical if less than a week remains. The first argument names the certificate in the alert's
// text.
func CertificateAlert(
	what string, ends, now time.Time, notice time.Duration, fix advice.Text,
) []Alert {
	left, verb := ends.Sub(now), " expires "
	if left >= notice {
		return nil
	}
	if left <= 0 {
		verb = " expired "
	}
	return []Alert{{Fix: fix, Concern: &choirv1.Concern{Kind: Certificate,
		Critical: left < 7*24*time.Hour,
		Text:     what + verb + RelativeTime(ends.UnixMilli(), now.UnixMilli())}}}
}
