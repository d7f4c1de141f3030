// Package keypair loads a certificate whose private key may be encrypted, as OpenSSL does and crypto/tls does not.
package keypair

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/des"
	"crypto/pbkdf2"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/pem"
	"errors"
	"hash"
	"strings"
)

// The errors of an encrypted key.
var (
	ErrPassword = errors.New("the private key is encrypted, and its password is wrong or missing")
	ErrCipher   = errors.New("the private key is encrypted in an unsupported way")
)

// Load is tls.X509KeyPair for a key that may have a password.
func Load(certPEM, keyPEM []byte, password string) (tls.Certificate, error) {
	for block, rest := pem.Decode(keyPEM); block != nil; block, rest = pem.Decode(rest) {
		var err error
		plain := &pem.Block{Type: "PRIVATE KEY"}
		switch {
		case block.Type == "ENCRYPTED PRIVATE KEY":
			plain.Bytes, err = decryptPKCS8(block.Bytes, password)
		case strings.Contains(block.Headers["Proc-Type"], "ENCRYPTED"):
			plain.Bytes, err = decryptLegacy(block, password)
		default:
			continue
		}
		if err != nil {
			return tls.Certificate{}, err
		}
		return tls.X509KeyPair(certPEM, pem.EncodeToMemory(plain))
	}
	return tls.X509KeyPair(certPEM, keyPEM)
}

func decryptLegacy(block *pem.Block, password string) ([]byte, error) {
	//lint:ignore SA1019 older versions of OpenSSL write this format
	plain, err := x509.DecryptPEMBlock(block, []byte(password))
	if err != nil {
		return nil, ErrPassword
	}
	return withoutPadding(plain)
}

// withoutPadding returns the structure at the start of a decrypted key. A wrong password gives none.
func withoutPadding(plain []byte) ([]byte, error) {
	var key struct{ Version int }
	padding, err := asn1.Unmarshal(plain, &key)
	if err != nil {
		return nil, ErrPassword
	}
	return plain[:len(plain)-len(padding)], nil
}

// The algorithms of PBES2 (RFC 8018), by object identifier.
var (
	hashes = map[string]func() hash.Hash{
		"":                   sha1.New, // the default
		"1.2.840.113549.2.7": sha1.New,
		"1.2.840.113549.2.9": sha256.New,
	}
	ciphers = map[string]struct {
		keyBytes int
		create   func(key []byte) (cipher.Block, error)
	}{
		"2.16.840.1.101.3.4.1.2":  {16, aes.NewCipher},
		"2.16.840.1.101.3.4.1.22": {24, aes.NewCipher},
		"2.16.840.1.101.3.4.1.42": {32, aes.NewCipher},
		"1.2.840.113549.3.7":      {24, des.NewTripleDESCipher},
	}
)

// An encryptedKey is a PKCS #8 key under PBES2, with PBKDF2 and a cipher in CBC mode.
type encryptedKey struct {
	Scheme struct {
		ID         asn1.ObjectIdentifier
		Parameters struct {
			Derivation struct {
				ID         asn1.ObjectIdentifier
				Parameters struct {
					Salt       []byte
					Iterations int
					KeyBytes   int                      `asn1:"optional"`
					Hash       pkix.AlgorithmIdentifier `asn1:"optional"`
				}
			}
			Cipher struct {
				ID asn1.ObjectIdentifier
				IV []byte
			}
		}
	}
	Data []byte
}

func decryptPKCS8(der []byte, password string) ([]byte, error) {
	const pbkdf2ID = "1.2.840.113549.1.5.12"
	var key encryptedKey
	if _, err := asn1.Unmarshal(der, &key); err != nil {
		return nil, ErrCipher
	}
	scheme := key.Scheme.Parameters
	derivation := scheme.Derivation.Parameters
	newHash, knowsHash := hashes[derivation.Hash.Algorithm.String()]
	algorithm, knowsCipher := ciphers[scheme.Cipher.ID.String()]
	if scheme.Derivation.ID.String() != pbkdf2ID || !knowsHash || !knowsCipher {
		return nil, ErrCipher
	}
	secret, err := pbkdf2.Key(newHash, password, derivation.Salt, derivation.Iterations, algorithm.keyBytes)
	if err != nil {
		return nil, ErrCipher
	}
	block, err := algorithm.create(secret)
	if err != nil || len(scheme.Cipher.IV) != block.BlockSize() || len(key.Data)%block.BlockSize() != 0 {
		return nil, ErrCipher
	}
	cipher.NewCBCDecrypter(block, scheme.Cipher.IV).CryptBlocks(key.Data, key.Data)
	return withoutPadding(key.Data)
}
