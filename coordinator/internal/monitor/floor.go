package monitor

import (
	"fmt"

	"choir.example/internal/present/advice"
	"choir.example/internal/present/overview"
	"choir.example/internal/protocol"
	choirv1 "choir.example/proto/choir/v1"
)

// checkFloor raises alerts for the coordinators and nodes whose protocol version is below the
// floor. Version 0 means that the version is unknown.
func (a *assessor) checkFloor() {
	tooOld := func(version uint32) bool { return version > 0 && version < protocol.Floor }
	problem := fmt.Sprintf("choir is too old for this federation, which requires protocol version %d",
		protocol.Floor)
	for _, r := range a.Replicas {
		if tooOld(r.Protocol) {
			a.add(&choirv1.Concern{Kind: overview.Coordinator, Critical: !a.State.ReachedFloor(),
				Text: "coordinator " + r.Name + ": " + problem}, advice.New("upgrade choir on "+r.Name))
		}
	}
	var nodes []string
	for _, n := range a.Nodes {
		// The version is certain only if a poll is on record, which also gives the expiry.
		if tooOld(n.Protocol) && n.CertificateExpiresMs > 0 {
			nodes = append(nodes, n.Name)
		}
	}
	if len(nodes) > 0 {
		a.add(&choirv1.Concern{Kind: overview.Excluded, Critical: 2*len(nodes) > len(a.Nodes),
			Text: overview.Nodes(nodes) + ": " + problem},
			advice.New("upgrade choir on the node; until then, it gets no tasks, releases, "+
				"erasure orders or recalls"),
			nodes...)
	}
}
