package nn

import "choir.example/internal/kernel"

// gruCell is the gated recurrent unit (Cho et al. 2014). As in cuDNN and PyTorch, the reset gate is
// applied after the matrix product. The output is:
//
//	h = (1-z)·tanh(n + r·q) + z·h'
//
// Here h' is the previous time step's output, z is the update gate and r is the reset gate. The
// candidate state has two parts: n is computed from the input, and q from h'.
//
// The input weight matrix has its columns in the order n, z, r. The recurrent weight matrix has
// them in the order z, r, q.
var gruCell = cell{sums: 4, inputGates: 3, firstRecurrentGate: 1, forgetGate: -1,
	forward: gruForward, backward: gruBackward}

func newGRU(l LayerSpec, in [][]int) (layer, error) { return newRecurrent(gruCell, l, in) }

func gruForward(s step) {
	h := s.units
	for i := range s.rows {
		row, out := s.gates[i*4*h:][:4*h], s.out[i*h:][:h]
		n, gates, q := row[:h], row[h:3*h], row[3*h:]
		kernel.Activate(gates, gates, kernel.Sigmoid)
		kernel.AddProduct(n, gates[h:], q)
		kernel.Activate(n, n, kernel.Tanh)
		if s.prevOut == nil {
			clear(out)
		} else {
			copy(out, s.prevOut[i*h:][:h])
		}
		kernel.Axpy(out, -1, n) // out = n + z·(previous output - n)
		kernel.Multiply(out, out, gates[:h])
		kernel.Add(out, out, n)
	}
}

func gruBackward(s step) {
	h := s.units
	for i := range s.rows {
		row, dh := s.gates[i*4*h:][:4*h], s.dout[i*h:][:h]
		n, z, r, q := row[:h], row[h:2*h], row[2*h:3*h], row[3*h:]
		if s.prevOut == nil {
			gruRowBackward(n, z, r, q, dh, nil, nil)
		} else {
			gruRowBackward(n, z, r, q, dh, s.prevOut[i*h:][:h], s.prevDout[i*h:][:h])
		}
	}
}

// gruRowBackward runs the backward pass of a GRU cell for one example. It replaces n, z, r and q
// (see gruCell) with the gradients of their pre-activation sums. Part of the gradient bypasses the
// gates and flows directly to the previous time step's output. That part is added to lastDout.
func gruRowBackward(n, z, r, q, dh, last, lastDout []float32) {
	size := len(dh)
	n, z, r, q = n[:size], z[:size], r[:size], q[:size]
	for k, d := range dh {
		nk, zk, rk, before := n[k], z[k], r[k], float32(0)
		if last != nil {
			before = last[k]
			lastDout[k] += float32(d * zk)
		}
		dn := d * (1 - zk) * (1 - float32(nk*nk))
		n[k] = dn
		z[k] = d * (before - nk) * zk * (1 - zk)
		r[k] = dn * q[k] * rk * (1 - rk)
		q[k] = dn * rk
	}
}
