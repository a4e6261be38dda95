package policy

import (
	"cmp"
	"crypto/ed25519"
	"fmt"
	"log/slog"
	"math"
	"slices"

	"choir.example/fedavg"
	"choir.example/internal/config/setting"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job/mechanism"
	"choir.example/internal/reasons"
	"choir.example/internal/secagg"
	"choir.example/node/internal/masking"
	"choir.example/node/internal/refusal"
	"choir.example/node/store"
)

// Masks returns the weakest secure aggregation settings that the policy allows.
func (p Rules) Masks() mechanism.Masks {
	keys := mechanism.Privacy{Updates: p.Updates, HideAmong: p.HideAmong, Colluders: p.Colluders}
	if p.HideAmong != 0 || p.Colluders != 0 || p.pinned() || p.MaxShare != 0 {
		keys.Updates = mechanism.Masked
	}
	return mechanism.MasksOf(keys)
}

func (p Rules) pinned() bool { return p.Peers != "" }

func (p Rules) checkUpdates() error {
	m := p.Masks()
	switch {
	case p.Updates != "" && p.Updates != mechanism.Masked && (p.Updates != mechanism.Plain || m.On):
		return setting.Errorf("Policy.Updates",
			" is %.40q; expected masked or plain (plain is allowed only if hide_among, colluders, peers "+
				"and max_share are all unset)",
			p.Updates)
	case !m.On:
		return nil
	}
	return cmp.Or(setting.CheckRange("Policy.MaxShare", cmp.Or(p.MaxShare, 1), 1.0/secagg.MaxGroup, 1),
		setting.CheckRange("Policy.HideAmong", float64(m.HideAmong), 2, secagg.MaxGroup),
		setting.CheckRange("Policy.Colluders", float64(m.Colluders), 0,
			float64(secagg.MaxGroup-m.HideAmong)))
}

// AllowsUpdates returns an error if a job's secure aggregation settings are weaker than the policy
// requires.
func (p Rules) AllowsUpdates(job mechanism.Masks) error {
	switch want := p.Masks(); {
	case want.On && !job.On:
		return Forbidden("requires updates: masked")
	case job.HideAmong < want.HideAmong:
		return Forbidden("requires hide_among: %d, but the job has %d", want.HideAmong, job.HideAmong)
	case job.Colluders < want.Colluders:
		return Forbidden("requires colluders: %d, but the job has %d", want.Colluders, job.Colluders)
	}
	return nil
}

// AllowsSchema returns an error if the job's schema is narrower than the table's, meaning that it
// has smaller ranges or fewer categories. The check applies only to a node with pinned peers.
//
// An update's weight is public, and is based on the number of rows that fit the job's schema.
// Without this check, a coordinator could choose any range or category and find out how many rows
// fall within it.
//
// There are two exceptions:
//
//   - A narrower schema is allowed if the node owner has set it on the table or has imported rows
//     with it.
//   - The comparison ignores ranges and categories that the table has added automatically to fit
//     new rows. Otherwise each such addition would exclude the node from its jobs.
func (p Rules) AllowsSchema(table *store.Store, job *schemas.Schema) error {
	if own := table.Schema(); !p.pinned() || !own.Grow && !isNarrower(job, own) || table.Declares(job) {
		return nil
	}
	digest := fmt.Sprintf("%x", schemas.WithoutHistoryColumns(job).Digest())
	if slices.ContainsFunc(table.List(), func(i store.Import) bool { return i.Schema == digest }) {
		return nil
	}
	return Forbidden("pins peers, so it rejects a job schema that is narrower than the table's and " +
		"was never used in an import; to allow the schema, run choir data schema FILE on the node")
}

// isNarrower reports whether any column of s has fewer categories or a smaller range than the same
// column in the table's schema (own).
func isNarrower(s, own *schemas.Schema) bool {
	return slices.ContainsFunc(s.Columns, func(c schemas.Column) bool {
		return slices.ContainsFunc(own.Columns, func(o schemas.Column) bool {
			return o.Name == c.Name &&
				(len(c.Categories) < len(o.Categories) || c.Min > o.Min || c.Max < o.Max)
		})
	})
}

// Demand returns the policy's requirements for a job's secure aggregation groups. It rereads the
// peers file on every call. The key argument is the node's own key, which does not count as a peer.
func (p Rules) Demand(job fedavg.Privacy, key ed25519.PublicKey) (d secagg.Demand, err error) {
	m := p.Masks()
	if p.pinned() && job.Noise == mechanism.SharedNoise {
		// With shared noise, each member of a group adds only part of the noise. The node trusts
		// only its pinned peers to add their parts. The pinned peers alone must therefore satisfy
		// the job's secure aggregation settings.
		m = mechanism.MasksOf(job)
	}
	d.HideAmong, d.Colluders = m.HideAmong, m.Colluders
	// Require at least 1/MaxShare nodes in each sum. With fewer nodes, this node's share of the sum
	// would exceed MaxShare even if all weights were equal.
	if p.MaxShare > 0 {
		d.HideAmong = max(d.HideAmong, min(int(math.Ceil(1/p.MaxShare)), secagg.MaxGroup-d.Colluders))
	}
	if !p.pinned() {
		return d, nil
	}
	if d.Peers, err = masking.ReadPeers(p.Peers, key); err != nil {
		return d, refusal.New(err.Error(),
			reasons.BadPeersFile)
	}
	return d, nil
}

// AdmitMasks returns an error if a job's secure aggregation cannot satisfy the policy, regardless
// of which other nodes participate.
func (p Rules) AdmitMasks(job fedavg.Privacy, key ed25519.PublicKey) error {
	if err := p.AllowsUpdates(mechanism.MasksOf(job)); err != nil {
		return err
	}
	d, err := p.Demand(job, key)
	if err != nil {
		return err
	}
	return checkPeerCount(d)
}

// checkPeerCount returns an error if the node has so few pinned peers that no secure aggregation
// group could satisfy its policy. Unpinned nodes cannot make up for missing peers, because the node
// treats every unpinned node as a colluder.
func checkPeerCount(d secagg.Demand) error {
	if need := d.HideAmong + d.Colluders - 1; d.Peers != nil && len(d.Peers) < need {
		return Forbidden("pins too few peers for hide_among: %d and colluders: %d; policy.peers lists "+
			"%d, but must list at least %d", d.HideAmong, d.Colluders, len(d.Peers), need)
	}
	return nil
}

// MaskPolicy describes the node owner's requirements for secure aggregation.
type MaskPolicy struct {
	HideAmong int `json:"hide_among"`
	Colluders int `json:"colluders"`
	Peers     int `json:"peers"` // number of pinned peers; 0 if there are none or they cannot be read
	// MaxShare is the largest fraction of a sum that the node's update may make up. 0 means no
	// limit.
	MaxShare float64 `json:"max_share,omitempty"`
	// Trouble explains why the policy prevents the node from participating in any job. It is empty
	// if there is no such problem.
	Trouble string `json:"trouble,omitempty"`
}

// MaskPolicy returns the policy's secure aggregation requirements, for display in the node's
// status, and the moves that affect its pins. It returns nil if the policy allows unmasked updates.
func (p Rules) MaskPolicy(
	key ed25519.PublicKey, moves masking.Replacements,
) (*MaskPolicy, masking.Replacements) {
	if !p.Masks().On {
		return nil, nil
	}
	d, err := p.Demand(fedavg.Privacy{}, key)
	d.Peers, moves = moves.Pins(d.Peers, key)
	m := &MaskPolicy{HideAmong: d.HideAmong, Colluders: d.Colluders, Peers: len(d.Peers),
		MaxShare: p.MaxShare}
	if err = cmp.Or(err, checkPeerCount(d)); err != nil {
		m.Trouble = err.Error()
	}
	return m, moves
}

// CheckPeers returns an error if the peers file is unusable, and logs a warning if it lists too few
// peers.
func (p Rules) CheckPeers(key ed25519.PublicKey, log *slog.Logger) error {
	d, err := p.Demand(fedavg.Privacy{}, key)
	if few := checkPeerCount(d); few != nil {
		log.Warn("the node cannot participate in any job", "error", few)
	}
	return err
}
