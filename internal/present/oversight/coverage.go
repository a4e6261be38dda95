package oversight

import (
	"slices"

	"choir.example/internal/present/advice"
	"choir.example/internal/protocol/device"
	"choir.example/privacy/audit"
)

// LimitsNote states what no erasure reaches.
const LimitsNote = "Confirmations do not cover move files and backups. Rows and requests without " +
	"a customer are not searched, unless they belong to the customer's orders or sessions."

// maxInCaveat is the number of orders or nodes that one sentence lists.
const maxInCaveat = 5

// Coverage describes which rows an erasure order covers.
type Coverage struct {
	Device string `json:"device,omitempty"` // set if the order destroys all rows of this device
	// OnlyID lists the devices that search only for the order's id. Their apps may use another id.
	OnlyID []string `json:"only_id_searched,omitempty"`
	// Unverified lists the nodes that an officer has closed. They are neither done nor outstanding.
	Unverified []string `json:"unverified,omitempty"`
}

// WithCoverage fills in o.Coverage from the order's record, and moves the unverified nodes there.
func (o Order) WithCoverage(r *audit.Order) Order {
	for _, node := range r.Nodes {
		if r.Action == audit.OrderEraseDevice {
			o.Device = node
		} else if device.IsName(node) {
			o.OnlyID = append(o.OnlyID, node)
		}
	}
	open := []Outstanding{}
	for _, n := range o.Outstanding {
		if n.Outcome == audit.OutcomeUnverified {
			o.Unverified = append(o.Unverified, n.Node)
		} else {
			open = append(open, n)
		}
	}
	o.Outstanding = open
	return o
}

func (o Order) awaitsFormerMember() bool {
	return o.Model == "" &&
		slices.ContainsFunc(o.Outstanding, func(n Outstanding) bool { return n.Revoked })
}

// Caveats returns up to three sentences on where rows may remain even if no order is open.
func Caveats(moves audit.Moves, erasures ...Order) (lines []advice.Text) {
	var unfinished, unverified []string
	var byID []uint64
	for _, m := range moves {
		switch m.Outcome {
		case audit.OutcomeMoved:
			unfinished = append(unfinished, m.Node+" to "+m.Successor)
		case audit.OutcomeUnverified:
			unverified = append(unverified, m.Node)
		}
	}
	for _, o := range slices.Backward(erasures) {
		unverified = append(unverified, o.Unverified...)
		if len(o.OnlyID) > 0 {
			byID = append(byID, o.Number)
		}
	}
	if len(unfinished) > 0 {
		lines = append(lines, advice.New("Unfinished moves: ", JoinFirst(unfinished, maxInCaveat),
			". An old machine holds its rows until its owner runs ",
			advice.Choir("node move --finish CODE"), ", or ", advice.Choir("node leave"),
			" on a retired node."))
	}
	if len(unverified) > 0 {
		slices.Sort(unverified)
		lines = append(lines, advice.New("Closed as unverified, so rows may remain: ",
			JoinFirst(slices.Compact(unverified), maxInCaveat), "."))
	}
	if len(byID) > 0 {
		lines = append(lines, advice.New("Devices search only for the given id, and keep rows under ",
			"any other id (order numbers: ", JoinFirst(byID, maxInCaveat), "). To erase all rows, use ",
			advice.Choir("privacy erase --device NAME"), "."))
	}
	return lines
}
