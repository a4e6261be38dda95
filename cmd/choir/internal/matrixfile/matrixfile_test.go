package matrixfile

import "testing"

func FuzzParseMatrix(f *testing.F) {
	f.Add([]byte("a,b\n1,2\n"))
	f.Add([]byte("\x93NUMPY\x01\x00\x38\x00{'descr': '<f4', 'fortran_order': True, 'shape': (1, 2)}" +
		"\x00\x00\x80\x3f\x00\x00\x00\x40"))
	f.Fuzz(func(t *testing.T, file []byte) {
		m, err := parse(file)
		for i := 0; err == nil && i < len(m.Rows); i++ {
			if len(m.Rows[i]) == 0 || len(m.Rows[i]) != len(m.Rows[0]) {
				t.Fatalf("rows %v", m.Rows)
			}
		}
	})
}
