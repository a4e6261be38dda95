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
	"choir.example/node/internal/masking"
	"choir.example/node/internal/refusal"
	"choir.example/node/store"
	"choir.example/privacy/secagg"
)

// Masks returns the weakest masks that the owner accepts.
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
			" is %.40q, want masked, or plain without hide_among, colluders, peers and max_share",
			p.Updates)
	case !m.On:
		return nil
	}
	return cmp.Or(setting.CheckRange("Policy.MaxShare", cmp.Or(p.MaxShare, 1), 1.0/secagg.MaxGroup, 1),
		setting.CheckRange("Policy.HideAmong", float64(m.HideAmong), 2, secagg.MaxGroup),
		setting.CheckRange("Policy.Colluders", float64(m.Colluders), 0,
			float64(secagg.MaxGroup-m.HideAmong)))
}

// AllowsUpdates refuses a job whose masks are weaker than the policy's.
func (p Rules) AllowsUpdates(job mechanism.Masks) error {
	switch want := p.Masks(); {
	case want.On && !job.On:
		return Forbidden("wants updates: masked")
	case job.HideAmong < want.HideAmong:
		return Forbidden("wants hide_among: %d, and the job has %d", want.HideAmong, job.HideAmong)
	case job.Colluders < want.Colluders:
		return Forbidden("wants colluders: %d, and the job has %d", want.Colluders, job.Colluders)
	}
	return nil
}

// AllowsSchema refuses, on a node with pins, a schema that is narrower than its table's, unless the
// owner has imported rows under it. The public weight counts the rows that fit the job's schema, so
// a coordinator that could choose ranges and categories could ask how many rows lie in them. What
// a table has gained from its rows does not count, or it would leave its jobs overnight.
func (p Rules) AllowsSchema(table *store.Store, job *schemas.Schema) error {
	if own := table.Schema(); !p.pinned() || !own.Grow && !isNarrower(job, own) || table.Declares(job) {
		return nil
	}
	digest := fmt.Sprintf("%x", job.Digest())
	if slices.ContainsFunc(table.List(), func(i store.Import) bool { return i.Schema == digest }) {
		return nil
	}
	return Forbidden("pins peers, so it wants its table's schema or that of an import, " +
		"and the job's is narrower; its owner can allow the job's with choir data schema FILE")
}

// isNarrower reports whether a schema lacks values of one that covers it.
func isNarrower(s, own *schemas.Schema) bool {
	return slices.ContainsFunc(s.Columns, func(c schemas.Column) bool {
		return slices.ContainsFunc(own.Columns, func(o schemas.Column) bool {
			return o.Name == c.Name &&
				(len(c.Categories) < len(o.Categories) || c.Min > o.Min || c.Max < o.Max)
		})
	})
}

// Demand returns what the owner wants of a job's groups. It reads the file of peers anew. key
// is the node's own, which is no peer.
func (p Rules) Demand(job fedavg.Privacy, key ed25519.PublicKey) (d secagg.Demand, err error) {
	m := p.Masks()
	if p.pinned() && job.Noise == mechanism.SharedNoise {
		m = mechanism.MasksOf(job) // pinned peers must bring the whole noise
	}
	d.HideAmong, d.Colluders = m.HideAmong, m.Colluders
	if p.MaxShare > 0 { // among fewer, even equal weights pass the bound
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

// AdmitMasks refuses a job whose masks cannot satisfy the owner, whoever else takes part.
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

// checkPeerCount refuses pins that no group can satisfy. Each other member raises the threshold by
// one, so only the node and its peers count.
func checkPeerCount(d secagg.Demand) error {
	if need := d.HideAmong + d.Colluders - 1; d.Peers != nil && len(d.Peers) < need {
		return Forbidden("pins too few peers for hide_among: %d and colluders: %d; policy.peers "+
			"lists %d, and needs %d", d.HideAmong, d.Colluders, len(d.Peers), need)
	}
	return nil
}

// MaskPolicy is what a node's owner demands of secure aggregation.
type MaskPolicy struct {
	HideAmong int `json:"hide_among"`
	Colluders int `json:"colluders"`
	Peers     int `json:"peers"` // number of pinned peers; 0: none, or Trouble says why not
	// the largest part of a sum that the node may be; 0: any
	MaxShare float64 `json:"max_share,omitempty"`
	// why the node can take part in no job
	Trouble string `json:"trouble,omitempty"`
}

// MaskPolicy describes the demand for the status. It is nil if the owner allows plain updates.
func (p Rules) MaskPolicy(key ed25519.PublicKey) *MaskPolicy {
	if !p.Masks().On {
		return nil
	}
	d, err := p.Demand(fedavg.Privacy{}, key)
	m := &MaskPolicy{HideAmong: d.HideAmong, Colluders: d.Colluders, Peers: len(d.Peers),
		MaxShare: p.MaxShare}
	if err = cmp.Or(err, checkPeerCount(d)); err != nil {
		m.Trouble = err.Error()
	}
	return m
}

// CheckPeers refuses a file of peers that cannot be used, and warns of one with too few.
func (p Rules) CheckPeers(key ed25519.PublicKey, log *slog.Logger) error {
	d, err := p.Demand(fedavg.Privacy{}, key)
	if few := checkPeerCount(d); few != nil {
		log.Warn("the node can take part in no job", "error", few)
	}
	return err
}
