package state_test

import (
	"crypto/ed25519"
	"regexp"

	"choir.example/privacy/audit"
)

var successionForm = regexp.MustCompile(`\$succeed\((\w+) (\w+) (\w+)\)`)

var destructionForm = regexp.MustCompile(`\$destroyed\((\w+) (\w+)\)`)

// expandSuccessions expands the macro $succeed(new old basis). A final ledger is signed by
// $key(old). It also expands $destroyed(node signer).
func expandSuccessions(text string) string {
	text = destructionForm.ReplaceAllStringFunc(text, func(m string) string {
		p := destructionForm.FindStringSubmatch(m)
		r := &audit.RowsDestroyed{Cluster: "shop", Node: p[1], TimeMS: 7000}
		r.Sign(ed25519.NewKeyFromSeed(digestOf("key of " + p[2])))
		return quoted(audit.Encode(r))
	})
	return successionForm.ReplaceAllStringFunc(text, func(m string) string {
		p := successionForm.FindStringSubmatch(m)
		r := &audit.Succeeded{Succession: audit.Succession{Node: p[1], From: p[2], Basis: p[3]}}
		if r.Basis == audit.BasisFinal {
			r.Sign("shop", ed25519.NewKeyFromSeed(digestOf("key of "+r.From)))
		}
		return quoted(audit.Encode(r))
	})
}
