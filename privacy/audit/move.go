package audit

import "fmt"

// KindCoordinatorMoved is the kind of a CoordinatorMoved record.
const KindCoordinatorMoved Kind = 61

// CoordinatorMoved gives the only coordinator of a federation another address. Its keys and
// certificates stay.
type CoordinatorMoved struct {
	Name, Address string
	TimeMS        int64
}

// Kind returns KindCoordinatorMoved.
func (*CoordinatorMoved) Kind() Kind { return KindCoordinatorMoved }

func (r *CoordinatorMoved) visit(v visitor) {
	v.str(&r.Name)
	v.str(&r.Address)
	v.int(&r.TimeMS)
}

func (h *history) move(r *CoordinatorMoved) error {
	if _, ok := h.voters[r.Name]; !ok || len(h.voters) != 1 {
		return fmt.Errorf("%s moved, but is not the only coordinator", r.Name)
	}
	return nil
}
