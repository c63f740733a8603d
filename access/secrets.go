package access

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"math/big"
	"strings"
	"time"

	"github.com/xdg-go/scram"

	"github.com/cpnode/cpnode/ops"
)

var hashes = map[string]scram.HashGeneratorFcn{ops.ScramSHA256: scram.SHA256, ops.ScramSHA512: scram.SHA512}

// MaxPasswordBytes bounds a password.
const MaxPasswordBytes = 1024

// CheckPassword refuses a password that nobody could log in with.
func CheckPassword(password string) error {
	switch {
	case password == "":
		return errors.New("the password is empty")
	case len(password) > MaxPasswordBytes:
		return fmt.Errorf("the password is longer than %d bytes", MaxPasswordBytes)
	}
	return nil
}

// Credentials hashes a password for put-user, once for each mechanism.
func Credentials(password string) ([]ops.Credential, error) {
	if err := CheckPassword(password); err != nil {
		return nil, err
	}
	var all []ops.Credential
	for _, mechanism := range []string{ops.ScramSHA512, ops.ScramSHA256} {
		c := ops.Credential{Mechanism: mechanism, Iterations: ops.MinIterations, Salt: saltOf([]byte(rand.Text()))}
		keys, err := derive(mechanism, password, c.Salt, c.Iterations)
		if err != nil {
			return nil, err
		}
		c.StoredKey, c.ServerKey = keys.StoredKey, keys.ServerKey
		all = append(all, c)
	}
	return all, nil
}

// derive takes the password byte for byte, as Kafka's clients do: none of them normalises it.
func derive(mechanism, password string, salt []byte, iterations int32) (scram.StoredCredentials, error) {
	client, err := hashes[mechanism].NewClientUnprepped("", password, "")
	if err != nil {
		return scram.StoredCredentials{}, err
	}
	return client.GetStoredCredentialsWithError(scram.KeyFactors{Salt: string(salt), Iters: int(iterations)})
}

// saltOf makes a salt that looks like those of Kafka's tools, 130 bits in base 36. SCRAM shows a salt to anybody, who
// must not be able to tell a made-up one from a user's.
func saltOf(seed []byte) []byte {
	sum := sha256.Sum256(seed)
	n := new(big.Int).SetBytes(sum[:])
	return n.Rsh(n, 256-130).Append(nil, 36)
}

// SaltedCredential is the credential for RFC 5802's SaltedPassword, which Kafka's admin clients send. The mechanism
// must be one of the two.
func SaltedCredential(mechanism string, iterations int32, salt, saltedPassword []byte) ops.Credential {
	hash := hashes[mechanism]
	stored := hash()
	stored.Write(mac(hash, saltedPassword, "Client Key"))
	return ops.Credential{Mechanism: mechanism, Iterations: iterations, Salt: salt, StoredKey: stored.Sum(nil), ServerKey: mac(hash, saltedPassword, "Server Key")}
}

func mac(hash scram.HashGeneratorFcn, key []byte, text string) []byte {
	m := hmac.New(hash, key)
	m.Write([]byte(text))
	return m.Sum(nil)
}

// A token is its prefix, an id of 8 characters, an underscore, and 26 random characters.
const (
	tokenPrefix = "cpnode_"
	tokenLength = len(tokenPrefix) + 8 + 1 + 26
)

// NewToken draws a token, and makes the request that gives it to a user. The token shows its id, so that one which
// has leaked can be revoked.
func NewToken(user string, expires time.Time) (secret string, request *ops.CreateTokenRequest) {
	id := strings.ToLower(rand.Text()[:8])
	secret = tokenPrefix + id + "_" + rand.Text()
	return secret, &ops.CreateTokenRequest{User: user, TokenID: id, Hash: ops.Bytes(hashOf(secret)), ExpiresAt: expires.UnixMilli()}
}

// hashOf is how a token is kept and looked up. The time of a lookup then tells nothing about the token.
func hashOf(secret string) string {
	sum := sha256.Sum256([]byte(secret))
	return string(sum[:])
}
