package schemas

import "testing"

func TestRampsOfManyRowsAreThoseOfEach(t *testing.T) {
	var atoms []atom
	for i := range 40 {
		atoms = append(atoms, atom{float32(i*i)/7 - 7, float64(1 + i%3)})
	}
	v := view{ramps: 16}
	p := rampsOf(atoms, v.ramps, 1)
	for _, edge := range p.Edges {
		for _, at := range []float32{edge - 500, edge - .01, edge, edge + .01, edge + 500} {
			var got, want [17]float32
			p.writeRows(v, []Row{{float64(at)}}, 0, got[:], len(got))
			p.write(v, at, want[:])
			if got != want {
				t.Errorf("at %v: %v, want %v", at, got, want)
			}
		}
	}
}
