package personal

import "testing"

func TestEveryValueFindsItsBin(t *testing.T) {
	c := column{Ordered: true}
	for n := range binCount - 1 { // the bounds are 0, 1, …, n-1
		for v := -1; v <= n; v++ {
			want := uint8(min(v+1, n) + 1)
			if at, above := c.bin(float32(v)), c.bin(float32(v)+.5); at != want || above != want {
				t.Errorf("%d bounds: %d is in bin %d, and %d.5 in %d; want %d", n, v, at, v, above, want)
			}
		}
		c.Values = append(c.Values, float32(n))
	}
}
