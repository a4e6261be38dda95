package mechanism

import (
	"cmp"
	"fmt"
	"strconv"

	"choir.example/internal/config/setting"
	"choir.example/internal/job/capability"
)

// The three lines below give the possible values of Privacy.Updates, Privacy.Cipher and
// Privacy.Noise, in that order. An empty string means the first value on each line.
const (
	Plain, Masked         = "plain", "masked"
	AES, ChaCha20         = "aes", "chacha20"
	OwnNoise, SharedNoise = "own", "shared"
)

// The minimum and maximum number of nodes in a secure aggregation group.
const (
	MinGroup = 3
	MaxGroup = 64
)

// Colluders is the number of nodes that are assumed to collude with malicious coordinators. The
// zero value means that the setting is absent, and selects the default of 1. An explicit 0 in YAML
// or JSON is therefore stored as NoColluders.
type Colluders int

// NoColluders means that no node is assumed to collude with malicious coordinators.
const NoColluders Colluders = -1

// MarshalJSON encodes c as the number of nodes.
func (c Colluders) MarshalJSON() ([]byte, error) { return []byte(c.String()), nil }

// UnmarshalJSON decodes a number of nodes.
func (c *Colluders) UnmarshalJSON(text []byte) error { return c.UnmarshalText(text) }

// UnmarshalText decodes a number of nodes. It stores 0 as NoColluders.
func (c *Colluders) UnmarshalText(text []byte) error {
	n, err := strconv.ParseInt(string(text), 10, 16)
	// Reject -1 here, because it would be mistaken for NoColluders. CheckMasks rejects the other
	// negative values later.
	if err != nil || Colluders(n) == NoColluders {
		return fmt.Errorf("%.40q is not a valid number of nodes; expected an integer such as 0 or 1",
			text)
	}
	*c = cmp.Or(Colluders(n), NoColluders)
	return nil
}

// String returns the number of nodes in decimal.
func (c Colluders) String() string { return strconv.Itoa(c.count()) }

func (c Colluders) count() int {
	if c == NoColluders {
		return 0
	}
	return int(cmp.Or(c, 1))
}

// Masks holds the secure aggregation settings, with defaults filled in.
type Masks struct {
	On        bool // whether updates are masked; if not, the other fields are zero
	HideAmong int
	Colluders int
	Cipher    string
}

// MasksOf returns the secure aggregation settings in p.
func MasksOf(p Privacy) Masks {
	if p.Updates != Masked {
		return Masks{}
	}
	return Masks{On: true, HideAmong: cmp.Or(p.HideAmong, 2),
		Colluders: p.Colluders.count(), Cipher: cmp.Or(p.Cipher, AES)}
}

// LeastSum returns the minimum number of updates that a sum must contain before it may be unmasked.
func (m Masks) LeastSum() int { return m.HideAmong + m.Colluders }

// Part describes the job's use of secure aggregation to capability.Check, which detects
// incompatible job settings. The result lists the requirements of masked updates, or the features
// that unmasked updates allow.
func (m Masks) Part() capability.Part {
	if !m.On {
		return capability.Part{Role: capability.Encoding, Key: "compression", Name: "the unmasked " +
			"encoding",
			Offers: capability.SingleUpdates | capability.SingleReports | capability.OwnLengths}
	}
	return capability.Part{Role: capability.Encoding, Key: "privacy.updates", Name: "secure aggregation",
		Needs: capability.Rounds, Instead: "set privacy.updates to plain"}
}

// OnlyMasks returns a copy of p that contains only the secure aggregation settings.
func OnlyMasks(p Privacy) Privacy {
	return Privacy{Updates: p.Updates, HideAmong: p.HideAmong, Colluders: p.Colluders,
		Cipher: p.Cipher}
}

// CheckMasks returns an error if the secure aggregation settings are invalid.
func CheckMasks(p Privacy) error {
	m := MasksOf(p)
	switch {
	case !m.On && cmp.Or(p.Updates, Plain) != Plain:
		return setting.Errorf("privacy.updates", " is %.40q; expected masked or plain", p.Updates)
	case cmp.Or(p.Noise, OwnNoise) != OwnNoise && p.Noise != SharedNoise:
		return setting.Errorf("privacy.noise", " is %.40q; expected own or shared", p.Noise)
	case !m.On && OnlyMasks(p) != Privacy{Updates: p.Updates}:
		return setting.Errorf("privacy",
			": hide_among, colluders and cipher have no effect without updates: masked")
	case !m.On:
		return nil
	case m.Cipher != AES && m.Cipher != ChaCha20:
		return setting.Errorf("privacy.cipher", " is %.40q; expected aes or chacha20", p.Cipher)
	}
	if err := cmp.Or(setting.CheckRange("privacy.hide_among", float64(m.HideAmong), 2, MaxGroup),
		setting.CheckRange("privacy.colluders", float64(m.Colluders), 0, MaxGroup-2)); err != nil {
		return err
	}
	if m.LeastSum() > MaxGroup {
		return setting.Errorf("privacy.hide_among", " and colluders add up to %d; expected at most %d, "+
			"the maximum group size", m.LeastSum(), MaxGroup)
	}
	return nil
}
