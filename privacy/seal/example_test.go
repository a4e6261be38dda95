package seal_test

import (
	"crypto/ed25519"
	"crypto/rand"
	"fmt"
	"log"
	"time"

	"choir.example/privacy/seal"
)

// A node signs an update and encrypts it. A coordinator decrypts it and checks the signature.
func ExampleSealUpdate() {
	nodeKey, err := seal.NewKey(rand.Reader)
	if err != nil {
		log.Fatal(err)
	}
	epochKey, err := seal.NewEpochKey(1)
	if err != nil {
		log.Fatal(err)
	}
	envelope, _, err := seal.SealUpdate([]byte("payload"), nodeKey, []string{epochKey.Recipient()})
	if err != nil {
		log.Fatal(err)
	}

	update, err := seal.DecryptUpdate(envelope, epochKey)
	if err != nil {
		log.Fatal(err)
	}
	if err := update.Verify(nodeKey.Public().(ed25519.PublicKey)); err != nil {
		log.Fatal(err)
	}
	fmt.Printf("%s\n", update.Payload)
	// Output: payload
}

// The root certifies an operator. Anyone who has the root certificate can verify the chain.
func ExampleVerifyChain() {
	now := time.Now()
	root, err := seal.NewRoot("shop", now, rand.Reader)
	if err != nil {
		log.Fatal(err)
	}
	public, _, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		log.Fatal(err)
	}
	chain, err := root.Certify(seal.RoleOperator, "ada", public, now, 24*time.Hour)
	if err != nil {
		log.Fatal(err)
	}

	who, err := seal.VerifyChain(chain, root.Certificate(), now)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(who.Cluster, who.Role, who.Name)
	// Output: shop operator ada
}
