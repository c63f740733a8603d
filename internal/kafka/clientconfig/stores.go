package clientconfig

import (
	"bytes"
	"cmp"
	"crypto"
	"crypto/sha1"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/pavlo-v-chernykh/keystore-go/v4"
	"software.sslmate.com/src/go-pkcs12"

	"github.com/cpnode/cpnode/internal/base/properties"
	"github.com/cpnode/cpnode/internal/base/textfile"
)

const (
	trustStoreKey = "ssl.truststore.location"
	keyStoreKey   = "ssl.keystore.location"

	maxStoreBytes = 16 << 20

	jksMagic    = "\xfe\xed\xfe\xed"
	pkcs12Magic = "\x30" // an ASN.1 sequence

	// jksDigestPrefix is the fixed text that a JKS store's digest covers between the password and the contents.
	jksDigestPrefix = "Mighty Aphrodite"
)

// StorePaths returns the files with certificates and keys that f names.
func StorePaths(f properties.File) (paths []string) {
	keys := []string{trustStoreKey, keyStoreKey, "ssl.ca.location", "ssl.certificate.location", "ssl.key.location", "https.ca.location"}
	for _, key := range keys {
		if path := f.Get(key); path != "" {
			paths = append(paths, path)
		}
	}
	return paths
}

// settings are a properties file, or the options of its login module.
type settings interface{ Get(keys ...string) string }

// readStore returns the file that key names, converted to PEM. The contents decide the format and ssl.*.type is ignored:
// keytool writes PKCS12 into files named *.jks, which Java reads as either type.
func readStore(f settings, key string) ([]byte, error) {
	data, err := readAtMost(f.Get(key), maxStoreBytes)
	if err != nil {
		return nil, err
	}
	isJKS, isPKCS12 := bytes.HasPrefix(data, []byte(jksMagic)), bytes.HasPrefix(data, []byte(pkcs12Magic))
	switch text := textfile.Decode(data); {
	case bytes.Contains(text, []byte("-----BEGIN ")):
		return text, nil
	case isJKS && key == trustStoreKey:
		return trustedOfJKS(data, f.Get("ssl.truststore.password"))
	case isJKS && key == keyStoreKey:
		return identityOfJKS(data, f.Get("ssl.keystore.password"), f.Get("ssl.key.password"))
	case isPKCS12 && key == trustStoreKey:
		return trustedOfPKCS12(data, f.Get("ssl.truststore.password"))
	case isPKCS12 && key == keyStoreKey:
		return identityOfPKCS12(data, f.Get("ssl.keystore.password"))
	case key == trustStoreKey || key == keyStoreKey:
		return nil, fmt.Errorf("%s is not a PEM, JKS or PKCS12 file", f.Get(key))
	}
	return nil, fmt.Errorf("%s is not PEM; a JKS or PKCS12 store belongs in %s or %s", f.Get(key), trustStoreKey, keyStoreKey)
}

func readAtMost(path string, limit int64) ([]byte, error) {
	in, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer in.Close() //nolint:errcheck // it was only read
	return io.ReadAll(io.LimitReader(in, limit))
}

func certificatePEM(der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
}

func privateKeyPEM(pkcs8 []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: pkcs8})
}

// loadJKS checks the store's digest only if there is a password, as Java does.
func loadJKS(data []byte, password, passwordKey string) (keystore.KeyStore, error) {
	store := keystore.New(keystore.WithOrderedAliases())
	in := bytes.NewReader(data)
	err := store.Load(in, []byte(password))
	onlyDigestDiffers := err != nil && err.Error() == "got invalid digest" // the library has no sentinel for it
	switch {
	case onlyDigestDiffers && password == "":
		// The library cannot skip the check, so the stored digest, which was read last, is replaced with a digest without a password.
		entries := data[:len(data)-in.Len()-sha1.Size]
		digest := sha1.Sum(slices.Concat([]byte(jksDigestPrefix), entries))
		err = store.Load(bytes.NewReader(slices.Concat(entries, digest[:])), nil)
	case onlyDigestDiffers:
		return store, fmt.Errorf("%s is wrong", passwordKey)
	}
	if err != nil {
		return store, fmt.Errorf("the JKS store is corrupt: %w", err)
	}
	return store, nil
}

// trustedOfJKS includes the certificates of private keys, which Java trusts too.
func trustedOfJKS(data []byte, password string) ([]byte, error) {
	store, err := loadJKS(data, password, "ssl.truststore.password")
	if err != nil {
		return nil, err
	}
	blocks := []byte{} // nil would stand for the system's CAs
	for _, alias := range store.Aliases() {
		entry, err := store.GetTrustedCertificateEntry(alias)
		if err == nil {
			blocks = append(blocks, certificatePEM(entry.Certificate.Content)...)
		} else if chain, _ := store.GetPrivateKeyEntryCertificateChain(alias); len(chain) > 0 {
			blocks = append(blocks, certificatePEM(chain[0].Content)...)
		}
	}
	return blocks, nil
}

func identityOfJKS(data []byte, password, keyPassword string) ([]byte, error) {
	store, err := loadJKS(data, password, "ssl.keystore.password")
	if err != nil {
		return nil, err
	}
	aliases := slices.DeleteFunc(store.Aliases(), store.IsTrustedCertificateEntry)
	if len(aliases) != 1 {
		return nil, fmt.Errorf("the store must have one private key, and has %d", len(aliases))
	}
	entry, err := store.GetPrivateKeyEntry(aliases[0], []byte(cmp.Or(keyPassword, password)))
	if err != nil {
		return nil, errors.New("ssl.key.password is missing or wrong")
	}
	blocks := privateKeyPEM(entry.PrivateKey)
	for _, cert := range entry.CertificateChain {
		blocks = append(blocks, certificatePEM(cert.Content)...)
	}
	return blocks, nil
}

func trustedOfPKCS12(data []byte, password string) ([]byte, error) {
	certs, err := pkcs12.DecodeTrustStore(data, password)
	if err != nil {
		// One file may serve as key store and trust store.
		_, own, others, asKeyStore := pkcs12.DecodeChain(data, password)
		if asKeyStore != nil {
			return nil, explainPKCS12(err, "ssl.truststore.password")
		}
		certs = append(others, own)
	}
	blocks := []byte{}
	for _, cert := range certs {
		blocks = append(blocks, certificatePEM(cert.Raw)...)
	}
	return blocks, nil
}

func identityOfPKCS12(data []byte, password string) ([]byte, error) {
	key, first, others, err := pkcs12.DecodeChain(data, password)
	if err != nil {
		return nil, explainPKCS12(err, "ssl.keystore.password")
	}
	pkcs8, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, err
	}
	blocks := privateKeyPEM(pkcs8)
	for _, cert := range chainOf(key, append(others, first)) {
		blocks = append(blocks, certificatePEM(cert.Raw)...)
	}
	return blocks, nil
}

// chainOf returns the certificate of key, followed by its issuers. A store has its certificates in the order of their import,
// mixed with those that it only trusts.
func chainOf(key any, certs []*x509.Certificate) (chain []*x509.Certificate) {
	signer, ok := key.(crypto.Signer)
	if !ok {
		return nil
	}
	public, _ := x509.MarshalPKIXPublicKey(signer.Public()) // a key of an unknown type matches no certificate
	next := slices.IndexFunc(certs, func(c *x509.Certificate) bool { return bytes.Equal(c.RawSubjectPublicKeyInfo, public) })
	for next >= 0 {
		cert := certs[next]
		chain = append(chain, cert)
		certs = slices.DeleteFunc(certs, cert.Equal)
		next = slices.IndexFunc(certs, func(c *x509.Certificate) bool { return bytes.Equal(c.RawSubject, cert.RawIssuer) })
	}
	return chain
}

func explainPKCS12(err error, passwordKey string) error {
	if errors.Is(err, pkcs12.ErrIncorrectPassword) {
		return fmt.Errorf("%s is missing or wrong", passwordKey)
	}
	return fmt.Errorf("cannot read the file as PKCS12; convert it to PEM with openssl: %w", err)
}
