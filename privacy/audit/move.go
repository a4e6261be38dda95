package audit

import "fmt"

// kindCoordinatorMoved is the kind of a CoordinatorMoved record.
const kindCoordinatorMoved Kind = 61

// CoordinatorMoved changes the address of a federation's only coordinator. The coordinator keeps
// its keys and certificates.
type CoordinatorMoved struct {
	Name, Address string
	TimeMS        int64
}

// Kind returns kindCoordinatorMoved.
func (*CoordinatorMoved) Kind() Kind { return kindCoordinatorMoved }

func (r *CoordinatorMoved) visit(v visitor) {
	v.str(&r.Name)
	v.str(&r.Address)
	v.int(&r.TimeMS)
}

func (h *history) move(r *CoordinatorMoved) error {
	if _, ok := h.voters[r.Name]; !ok || len(h.voters) != 1 {
		return fmt.Errorf("%s changed its address, but is not the federation's only coordinator", r.Name)
	}
	return nil
}
