package schemas

import "fmt"

// NoEncoder returns the error for a target that cannot run a column's encoder, including how to fix
// it. place describes the target, such as "an ONNX file".
func NoEncoder(c *Column, place string) error {
	return fmt.Errorf("column %s needs the encoder %s, which %s cannot include; distil a student "+
		"model that uses hashed n-grams with choir model compress FILE --validation ROWS --public "+
		"TEXTS --out small, then use small/student.safetensors", c.Name, c.Encoder, place)
}

// WithoutEncoder returns the [NoEncoder] error for the first column that has an encoder, or nil if
// there is none. s may be nil.
func WithoutEncoder(s *Schema, place string) error {
	for i := 0; s != nil && i < len(s.Columns); i++ {
		if c := &s.Columns[i]; c.Encoder != "" {
			return NoEncoder(c, place)
		}
	}
	return nil
}
