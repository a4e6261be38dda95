package predict

import "choir.example/internal/data/schemas"

// openEncoder refuses. Web pages do without encoders, which would make them much larger.
func openEncoder(c *schemas.Column, _ []byte) (textEncoder, error) {
	return nil, schemas.NoEncoder(c, "a web page")
}
