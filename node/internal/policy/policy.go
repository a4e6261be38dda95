// Package policy implements the node owner's rules for which jobs the node may participate in: the
// required differential privacy, secure aggregation settings and trusted peers. Policy holds the
// settings, and Rules checks jobs against them. Package budget tracks the epsilon spent against the
// policy's limit.
package policy

import (
	"cmp"
	"fmt"

	"choir.example/fedavg"
	"choir.example/internal/config/setting"
	"choir.example/internal/job/mechanism"
	"choir.example/internal/reasons"
	"choir.example/node/internal/refusal"
	choirv1 "choir.example/proto/choir/v1"
)

// Policy restricts the jobs in which a node participates. The zero value allows all jobs.
type Policy struct {
	// set to "example" to allow only differentially private jobs. Setting "epsilon" or "user" has
	// the same effect
	Protect string `json:"protect,omitempty" yaml:"protect"`
	// column that identifies the users whom jobs must protect; if unset, the "protect" and
	// "epsilon" settings apply to individual rows
	User string `json:"user,omitempty" yaml:"user"`
	// lifetime privacy budget of each row, across all jobs
	Epsilon float64 `json:"epsilon,omitempty" yaml:"epsilon" usual:"no limit"`
	// delta of the (epsilon, delta) guarantee
	Delta float64 `json:"delta,omitempty" yaml:"delta" usual:"1e-5"`
	// how much budget a job with shared noise costs. "shared" charges the job's stated epsilon,
	// which holds only if the pinned peers are honest, and requires the "peers" setting. "own"
	// charges a higher epsilon, which holds even without honest peers
	Noise string `json:"noise,omitempty" yaml:"noise" usual:"own"`
	// set to "allow" to accept HTTP rows and feedback that have no key column, even if epsilon is
	// counted per row. A row that is sent twice then spends epsilon twice
	Keyless string `json:"keyless,omitempty" yaml:"keyless" usual:"refuse"`
	// the node declines jobs whose minimum_cohort is smaller
	MinimumCohort uint32 `json:"minimum_cohort,omitempty" yaml:"minimum_cohort"`
	// set to "masked" to allow only jobs with secure aggregation. Setting "hide_among", "colluders"
	// or "peers" has the same effect
	Updates string `json:"updates,omitempty" yaml:"updates"`
	// the node declines jobs that hide its update among fewer honest nodes than this
	HideAmong int `json:"hide_among,omitempty" yaml:"hide_among" usual:"2"`
	// number of nodes that may be colluding with malicious coordinators; the node declines jobs
	// that tolerate fewer
	Colluders mechanism.Colluders `json:"colluders,omitempty" yaml:"colluders" usual:"1"`
	// file that lists the trusted peers. Each line is the output of "choir node fingerprint" on one
	// peer. All other nodes count as colluders. The file is reread for every round
	Peers string `json:"peers,omitempty" yaml:"peers"`
	// upper limit on this node's share of the total weight in a masked sum, such as 0.6. The node
	// leaves a round in which its share could be larger. Implies "updates: masked"
	MaxShare float64 `json:"max_share,omitempty" yaml:"max_share" usual:"no limit"`
	// lets jobs with "protect: node" satisfy the "protect", "user" and "epsilon" settings. Their
	// coordinators see this device's updates without noise, and their epsilon is per installation
	TrustCoordinators bool `json:"trust_coordinators,omitempty" yaml:"trust_coordinators"`
}

// Rules adds the checking methods to a Policy. It is a separate type so that these methods do not
// become part of the public API through node.Policy.
type Rules Policy

// Protects reports whether the policy allows only differentially private jobs.
func (p Rules) Protects() bool {
	return p.Protect == fedavg.ProtectExample || p.Epsilon > 0 || p.User != ""
}

// ProtectsRows reports whether the policy's privacy unit is the single row, and not the user.
func (p Rules) ProtectsRows() bool { return p.Protects() && p.User == "" }

// The values of Policy.Keyless.
const (
	keylessAllow  = "allow"
	keylessRefuse = "refuse"
)

// NeedsKeys reports whether rows that arrive over HTTP or as feedback must have a key column, by
// which duplicates can be recognised. With user-level privacy this is unnecessary, because
// duplicate rows spend no additional privacy budget.
func (p Rules) NeedsKeys() bool { return p.ProtectsRows() && p.Keyless != keylessAllow }

// DeltaOrDefault returns the policy's delta, or 1e-5 if it is not set.
func (p Rules) DeltaOrDefault() float64 { return cmp.Or(p.Delta, 1e-5) }

// TrustsPeers reports whether the node's privacy accounting assumes that its pinned peers add their
// share of the differential privacy noise.
func (p Rules) TrustsPeers() bool { return p.Noise == mechanism.SharedNoise }

// Check validates the policy and returns an error for the first invalid field.
func (p Rules) Check() error {
	switch {
	case p.Keyless != "" && p.Keyless != keylessAllow && p.Keyless != keylessRefuse:
		return setting.Errorf("Policy.Keyless", " is %.40q; expected refuse or allow", p.Keyless)
	case p.Noise != "" && p.Noise != mechanism.OwnNoise && !p.TrustsPeers():
		return setting.Errorf("Policy.Noise", " is %.40q; expected own or shared", p.Noise)
	case p.TrustsPeers() && !p.pinned():
		return setting.Errorf("Policy.Noise", " is shared, which requires policy.peers to list the "+
			"nodes that you trust; without that list, a malicious coordinator could fill a group with "+
			"nodes that add no noise")
	}
	if p.Protect != "" && p.Protect != fedavg.ProtectExample &&
		(p.Protect != fedavg.ProtectNone || p.Protects()) {
		return setting.Errorf("policy.protect",
			" is %.40q; expected example or none (none is allowed only if epsilon and user are both unset)",
			p.Protect)
	}
	return cmp.Or(setting.CheckRange("policy.epsilon", p.Epsilon, 0, 1000),
		setting.CheckRange("policy.delta", p.DeltaOrDefault(), 1e-12,
			mechanism.MaxDelta), p.checkUpdates())
}

// Forbidden returns an error for a job that violates the policy. The formatted text completes the
// sentence "the node's policy ...". It is sent to the coordinators, so it must reveal nothing about
// rows.
func Forbidden(format string, args ...any) error {
	return refusal.Public(reasons.Policy, fmt.Sprintf(format, args...))
}

// Allows returns an error if a job's minimum cohort or differential privacy settings do not satisfy
// the policy.
func (p Rules) Allows(job *choirv1.JobSpec, privacy fedavg.Privacy) error {
	switch {
	case job.MinimumCohort < p.MinimumCohort:
		return refusal.Public(reasons.PolicyCohort, p.MinimumCohort, job.MinimumCohort)
	case p.Protects() && !privacy.Protects():
		return Forbidden("requires protect: example")
	case p.Protects() && mechanism.Central(privacy):
		if !p.TrustCoordinators {
			return Forbidden("allows protect: node only with trust_coordinators: true")
		}
	// The job must protect the same unit as the policy: either single rows, or users identified by
	// the same column. An epsilon for one unit cannot be compared with a budget for another.
	case p.Protects() && privacy.User != p.User:
		return Forbidden("requires the privacy setting user: %q, but the job has user: %.60q",
			p.User, privacy.User)
	}
	return nil
}
