package mechanism

import (
	"cmp"
	"fmt"
	"strconv"

	"choir.example/internal/config/setting"
	"choir.example/internal/job/capability"
	"choir.example/internal/protocol"
)

// Values of Privacy.Updates, Privacy.Cipher and Privacy.Noise. The first of each pair is the
// default.
const (
	Plain, Masked         = "plain", "masked"
	AES, ChaCha20         = "aes", "chacha20"
	OwnNoise, SharedNoise = "own", "shared"
)

// The sizes of a group whose updates are masked together.
const (
	MinGroup = 3
	MaxGroup = 64
)

// Colluders is a number of nodes that may be left out. So 0 stands for the default, and NoColluders
// for the 0 of files and JSON.
type Colluders int

// NoColluders says that no node helps lying coordinators.
const NoColluders Colluders = -1

// MarshalJSON writes the number of nodes.
func (c Colluders) MarshalJSON() ([]byte, error) { return []byte(c.String()), nil }

// UnmarshalJSON reads the number of nodes.
func (c *Colluders) UnmarshalJSON(text []byte) error { return c.UnmarshalText(text) }

// UnmarshalText reads the number of nodes.
func (c *Colluders) UnmarshalText(text []byte) error {
	n, err := strconv.ParseInt(string(text), 10, 16)
	if err != nil || Colluders(n) == NoColluders { // CheckMasks refuses the other negative ones
		return fmt.Errorf("%.40q is no number of nodes, want one such as 0 or 1", text)
	}
	*c = cmp.Or(Colluders(n), NoColluders)
	return nil
}

// String is the number of nodes.
func (c Colluders) String() string { return strconv.Itoa(c.count()) }

func (c Colluders) count() int {
	if c == NoColluders {
		return 0
	}
	return int(cmp.Or(c, 1))
}

// Masks are the settings of secure aggregation, with defaults filled in.
type Masks struct {
	On        bool // whether updates are masked; if not, the other fields are zero
	HideAmong int
	Colluders int
	Cipher    string
}

// MasksOf returns the masks that the settings name.
func MasksOf(p Privacy) Masks {
	if p.Updates != Masked {
		return Masks{}
	}
	return Masks{On: true, HideAmong: cmp.Or(p.HideAmong, 2),
		Colluders: p.Colluders.count(), Cipher: cmp.Or(p.Cipher, AES)}
}

// LeastSum is the fewest updates in a sum that is unmasked.
func (m Masks) LeastSum() int { return m.HideAmong + m.Colluders }

// Part declares what the updates' encoding needs and offers.
func (m Masks) Part() capability.Part {
	if !m.On {
		return capability.Part{Role: capability.Encoding, Key: "compression", Name: "the plain encoding",
			Offers: capability.SingleUpdates | capability.SingleReports | capability.OwnLengths}
	}
	return capability.Part{Role: capability.Encoding, Key: "privacy.updates", Name: "secure aggregation",
		Needs: capability.Rounds, Protocol: protocol.SecureAggregation.Version()}
}

// OnlyMasks returns the keys of secure aggregation alone.
func OnlyMasks(p Privacy) Privacy {
	return Privacy{Updates: p.Updates, HideAmong: p.HideAmong, Colluders: p.Colluders,
		Cipher: p.Cipher}
}

// CheckMasks returns an error unless the keys of secure aggregation are within their bounds.
func CheckMasks(p Privacy) error {
	m := MasksOf(p)
	switch {
	case !m.On && cmp.Or(p.Updates, Plain) != Plain:
		return setting.Errorf("privacy.updates", " is %.40q, want masked or plain", p.Updates)
	case cmp.Or(p.Noise, OwnNoise) != OwnNoise && p.Noise != SharedNoise:
		return setting.Errorf("privacy.noise", " is %.40q, want own or shared", p.Noise)
	case !m.On && OnlyMasks(p) != Privacy{Updates: p.Updates}:
		return setting.Errorf("privacy",
			": hide_among, colluders and cipher hide nothing without updates: masked")
	case !m.On:
		return nil
	case m.Cipher != AES && m.Cipher != ChaCha20:
		return setting.Errorf("privacy.cipher", " is %.40q, want aes or chacha20", p.Cipher)
	}
	if err := cmp.Or(setting.CheckRange("privacy.hide_among", float64(m.HideAmong), 2, MaxGroup),
		setting.CheckRange("privacy.colluders", float64(m.Colluders), 0, MaxGroup-2)); err != nil {
		return err
	}
	if m.LeastSum() > MaxGroup {
		return setting.Errorf("privacy.hide_among", " and colluders are %d together, want at most %d, "+
			"the largest group", m.LeastSum(), MaxGroup)
	}
	return nil
}
