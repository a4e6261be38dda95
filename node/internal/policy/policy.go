// Package policy says in which jobs a node's owner lets it take part: with which privacy, which
// masks and which peers. Package budget counts the epsilon that the policy limits.
package policy

import (
	"cmp"
	"fmt"

	"choir.example/fedavg"
	"choir.example/internal/config/setting"
	"choir.example/internal/job/mechanism"
	"choir.example/internal/reasons"
	"choir.example/node/internal/refusal"
	"choir.example/node/store"
	choirv1 "choir.example/proto/choir/v1"
)

// Policy says in which jobs the owner lets a node take part. The zero value allows all.
type Policy struct {
	// example admits only differentially private jobs; setting epsilon or user implies it
	Protect string `json:"protect,omitempty" yaml:"protect"`
	// column whose users jobs must protect; without it they must protect single rows
	User string `json:"user,omitempty" yaml:"user"`
	// privacy budget of each row in all jobs together, ever
	Epsilon float64 `json:"epsilon,omitempty" yaml:"epsilon" usual:"no limit"`
	// delta at which that epsilon holds
	Delta float64 `json:"delta,omitempty" yaml:"delta" usual:"1e-5"`
	// shared counts jobs with shared noise at their own epsilon, which holds if the pinned peers are
	// honest; it needs peers. With own they cost the higher epsilon without honest peers
	Noise string `json:"noise,omitempty" yaml:"noise" usual:"own"`
	// allow takes rows by HTTP and feedback without a key, although epsilon is counted for single
	// rows; a row that comes twice then costs it twice
	Keyless string `json:"keyless,omitempty" yaml:"keyless" usual:"refuse"`
	// the node declines jobs whose minimum_cohort is smaller
	MinimumCohort uint32 `json:"minimum_cohort,omitempty" yaml:"minimum_cohort"`
	// masked admits only jobs with secure aggregation; hide_among, colluders or peers imply it
	Updates string `json:"updates,omitempty" yaml:"updates"`
	// the node declines jobs that hide its update among fewer honest nodes
	HideAmong int `json:"hide_among,omitempty" yaml:"hide_among" usual:"2"`
	// the node declines jobs that allow for fewer nodes that help lying coordinators
	Colluders mechanism.Colluders `json:"colluders,omitempty" yaml:"colluders" usual:"1"`
	// file with a line from choir node fingerprint for each peer that the node counts on; it counts
	// all other nodes as colluders. It is read again for each round
	Peers string `json:"peers,omitempty" yaml:"peers"`
	// the node leaves a masked round in which its weight could be a larger part of the sum, such as
	// 0.6; it implies updates: masked
	MaxShare float64 `json:"max_share,omitempty" yaml:"max_share" usual:"no limit"`
}

// Overlap returns what becomes of an import that overlaps an earlier one without a key. Unless the
// owner has chosen, a policy of privacy refuses it: each copy of a row would cost epsilon again.
func (p Policy) Overlap(chosen store.Overlap) store.Overlap {
	if chosen == "" && Rules(p).Protects() {
		return store.OverlapRefuse
	}
	return chosen
}

// Rules is a Policy with the checks that follow from it. Policy is public as node.Policy, so it
// does not have them itself.
type Rules Policy

// Protects reports whether the owner admits only private jobs.
func (p Rules) Protects() bool {
	return p.Protect == fedavg.ProtectExample || p.Epsilon > 0 || p.User != ""
}

// NeedsKeys reports whether rows that come by HTTP or as feedback must have a key. Copies of a
// user's rows cost that user nothing more.
func (p Rules) NeedsKeys() bool {
	return p.Protects() && p.User == "" && store.Overlap(p.Keyless) != store.OverlapAllow
}

// DeltaOrDefault returns the delta at which the policy counts epsilon.
func (p Rules) DeltaOrDefault() float64 { return cmp.Or(p.Delta, 1e-5) }

// TrustsPeers reports whether the owner counts on the noise of pinned peers.
func (p Rules) TrustsPeers() bool { return p.Noise == mechanism.SharedNoise }

// Check names the first invalid field.
func (p Rules) Check() error {
	switch keyless := store.Overlap(p.Keyless); {
	case keyless != "" && keyless != store.OverlapAllow && keyless != store.OverlapRefuse:
		return setting.Errorf("Policy.Keyless", " is %.40q, want refuse or allow", p.Keyless)
	case p.Noise != "" && p.Noise != mechanism.OwnNoise && !p.TrustsPeers():
		return setting.Errorf("Policy.Noise", " is %.40q, want own or shared", p.Noise)
	case p.TrustsPeers() && !p.pinned():
		return setting.Errorf("Policy.Noise", " is shared, which needs policy.peers: a lying "+
			"coordinator could fill a group with nodes that add no noise")
	}
	if p.Protect != "" && p.Protect != fedavg.ProtectExample &&
		(p.Protect != fedavg.ProtectNone || p.Protects()) {
		return setting.Errorf("policy.protect",
			" is %.40q, want example, or none without epsilon and user", p.Protect)
	}
	return cmp.Or(setting.CheckRange("policy.epsilon", p.Epsilon, 0, 1000),
		setting.CheckRange("policy.delta", p.DeltaOrDefault(), 1e-12,
			mechanism.MaxDelta), p.checkUpdates())
}

// Forbidden returns a refusal by the policy. It says nothing about rows, so coordinators hear it.
func Forbidden(format string, args ...any) error {
	return refusal.Public(reasons.Policy, fmt.Sprintf(format, args...))
}

// Allows refuses a job whose settings are weaker than the policy.
func (p Rules) Allows(job *choirv1.JobSpec, privacy fedavg.Privacy) error {
	switch {
	case job.MinimumCohort < p.MinimumCohort:
		return refusal.Public(reasons.PolicyCohort, p.MinimumCohort, job.MinimumCohort)
	case p.Protects() && !privacy.Protects():
		return Forbidden("wants protect: example")
	case p.Protects() && privacy.User != p.User: // the epsilon of one unit is not that of another
		return Forbidden("counts epsilon for user: %q, and the job for %.60q", p.User, privacy.User)
	}
	return nil
}
