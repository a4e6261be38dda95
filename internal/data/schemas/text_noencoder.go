package schemas

import "fmt"

// NoEncoder returns the error for exporting or running a model where the column's text encoder is
// not available. The error includes a fix. The place argument describes the destination, such as
// "an ONNX file".
func NoEncoder(c *Column, place string) error {
	return fmt.Errorf("column %s needs the encoder %s, which %s cannot include. Distil a student "+
		"model, which needs no encoder: run choir model compress FILE --validation ROWS --public TEXTS "+
		"--out small, then use small/student.safetensors", c.Name, c.Encoder, place)
}

// WithoutEncoder checks that a schema can be used where text encoders are unavailable. It returns
// the [NoEncoder] error for the first column that needs one, or nil if no column does. s may be
// nil.
func WithoutEncoder(s *Schema, place string) error {
	for i := 0; s != nil && i < len(s.Columns); i++ {
		if c := &s.Columns[i]; c.Encoder != "" {
			return NoEncoder(c, place)
		}
	}
	return nil
}
