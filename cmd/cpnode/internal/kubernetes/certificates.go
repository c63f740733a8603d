package kubernetes

import (
	"bytes"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"slices"
	"strings"
	"time"
)

const (
	// changedAnnotation is when a certificate's Secret last got another issuer or other trusted CAs.
	changedAnnotation = "cpnode/authorities-changed"
	// issuersAnnotation and trustedAnnotation describe the versions of the Secret that pods may have had at that time. They hold
	// the fingerprints of the CAs that signed any of them, and of those that all of them trust.
	issuersAnnotation = "cpnode/authorities-signing"
	trustedAnnotation = "cpnode/authorities-trusted"
)

// Certificate describes the Secret RELEASE-Secret.
type Certificate struct {
	Secret, CommonName string
	Names              []string
	// OptionalNames are added to a new certificate, but are no reason to issue one.
	OptionalNames []string
	// Client is whether it may also authenticate a client, as nodes are to each other.
	Client bool
}

// authorities are the CAs of tls.authorities.
type authorities struct {
	issuer  *tls.Certificate
	trusted []*x509.Certificate
	bundle  []byte // ca.crt

	hasNewIssuer bool // its Secret is about to be created
}

func (r Release) issueCertificates(ctx context.Context, plan Plan) ([]change, error) {
	cas, changes, err := r.loadAuthorities(ctx, plan.Authorities)
	if err != nil {
		return nil, err
	}
	for _, c := range plan.Certificates {
		present, err := r.secret(ctx, c.Secret)
		if err != nil {
			return nil, err
		}
		data, annotations, err := cas.update(c, present, r.Overlap)
		if err != nil {
			return nil, fmt.Errorf("tls.authorities: the Secret %s-%s %w", r.Name, c.Secret, err)
		}
		if len(data) > 0 {
			changes = append(changes, r.writeSecret(c.Secret, present, data, annotations))
		}
	}
	if cas.hasNewIssuer {
		return changes, r.checkNewIssuer(ctx, plan.Authorities[0])
	}
	return changes, nil
}

// loadAuthorities also returns the changes that create those which do not exist.
func (r Release) loadAuthorities(ctx context.Context, names []string) (cas authorities, changes []change, _ error) {
	for _, name := range names {
		stored, err := r.secret(ctx, name)
		if err != nil {
			return cas, nil, err
		}
		if stored == nil {
			cas.hasNewIssuer = cas.hasNewIssuer || cas.issuer == nil
			stored = &secret{}
			if stored.Data, err = newAuthority(r.Name + "-" + name); err != nil {
				return cas, nil, err
			}
			changes = append(changes, r.writeSecret(name, nil, stored.Data, nil))
		}
		pair, err := tls.X509KeyPair(stored.Data["tls.crt"], stored.Data["tls.key"])
		if err != nil {
			return cas, nil, fmt.Errorf("tls.authorities: the Secret %s-%s: %w", r.Name, name, err)
		}
		if !pair.Leaf.IsCA {
			return cas, nil, fmt.Errorf("tls.authorities: the Secret %s-%s does not contain a CA: choose another name", r.Name, name)
		}
		if cas.issuer == nil {
			cas.issuer = &pair
		}
		cas.trusted = append(cas.trusted, pair.Leaf)
		cas.bundle = append(append(cas.bundle, bytes.TrimSpace(stored.Data["tls.crt"])...), '\n')
	}
	return cas, changes, nil
}

// checkNewIssuer rejects a new signing CA while nodes serve, because no client would trust their next certificates.
func (r Release) checkNewIssuer(ctx context.Context, name string) error {
	nodes, err := r.statefulSet(ctx, r.Name)
	if err != nil || nodes == nil || nodes.Status.ReadyReplicas == 0 {
		return err
	}
	return fmt.Errorf("tls.authorities: the Secret %s-%s does not exist, and no client would trust a new CA: restore the Secret, or %s; "+
		"if all certificates are lost, delete the nodes' pods first, and give every client the new ca.crt", r.Name, name, threeSteps)
}

const threeSteps = "replace a CA in three upgrades, with [OLD, NEW], [NEW, OLD] and [NEW]"

// update returns the keys and annotations that a certificate's Secret must get.
func (a authorities) update(c Certificate, present *secret, overlap time.Duration) (
	data map[string][]byte, annotations map[string]string, err error,
) {
	if present == nil {
		if data, err = issue(a.issuer, c); err == nil {
			data["ca.crt"] = a.bundle
		}
		return data, nil, err
	}
	trusted := parseCertificates(present.Data["ca.crt"])
	hasIssuer := isSignedBy(present.Data["tls.crt"], a.issuer.Leaf)
	inUse := versionsInUse(present, overlap)
	if err := a.checkOverlap(present, trusted, inUse); err != nil {
		return nil, nil, err
	}
	data = map[string][]byte{}
	if !hasIssuer || !hasNames(parseCertificates(present.Data["tls.crt"])[0], c) {
		if data, err = issue(a.issuer, c); err != nil {
			return nil, nil, err
		}
	}
	if !hasIssuer || !slices.EqualFunc(trusted, a.trusted, (*x509.Certificate).Equal) {
		data["ca.crt"] = a.bundle
		annotations = map[string]string{
			changedAnnotation: time.Now().UTC().Format(time.RFC3339),
			issuersAnnotation: strings.Join(inUse.issuers, " "),
			trustedAnnotation: strings.Join(inUse.trusted, " "),
		}
	}
	return data, annotations, nil
}

// versions describes those of a certificate's Secret that pods may have.
type versions struct {
	// issuers have signed any of them, and all of them trust trusted. Both hold fingerprints.
	issuers, trusted []string
	// left is how long it takes until all pods have the latest.
	left time.Duration
}

func versionsInUse(present *secret, overlap time.Duration) (v versions) {
	notes := present.Metadata.Annotations
	changed, _ := time.Parse(time.RFC3339, notes[changedAnnotation]) // it is absent if they never have
	v.left = overlap - time.Since(changed)
	if v.left > 0 {
		v.issuers = strings.Fields(notes[issuersAnnotation])
	}
	for _, ca := range parseCertificates(present.Data["ca.crt"]) {
		id := fingerprintOf(ca)
		if isSignedBy(present.Data["tls.crt"], ca) && !slices.Contains(v.issuers, id) {
			v.issuers = append(v.issuers, id)
		}
		if v.left <= 0 || strings.Contains(notes[trustedAnnotation], id) {
			v.trusted = append(v.trusted, id)
		}
	}
	return v
}

func fingerprintOf(ca *x509.Certificate) string { return fmt.Sprintf("%x", sha256.Sum256(ca.Raw)) }

// checkOverlap requires that a pod with the present Secret and one with the next accept each other, because each pod gets the
// change at a time of its own. The same goes for earlier versions, until the present one has had the time to spread. So a step
// can be taken back at once, while the next one must wait.
func (a authorities) checkOverlap(present *secret, trusted []*x509.Certificate, inUse versions) error {
	if !isSignedBy(present.Data["tls.crt"], a.trusted...) {
		return fmt.Errorf("is from another CA: set tls.source=existing to keep it, or %s", threeSteps)
	}
	if !slices.ContainsFunc(trusted, a.issuer.Leaf.Equal) {
		return fmt.Errorf("does not trust the first CA yet: %s", threeSteps)
	}
	dropsIssuer := slices.ContainsFunc(inUse.issuers, func(id string) bool {
		return !slices.ContainsFunc(a.trusted, func(ca *x509.Certificate) bool { return fingerprintOf(ca) == id })
	})
	if inUse.left > 0 && (dropsIssuer || !slices.Contains(inUse.trusted, fingerprintOf(a.issuer.Leaf))) {
		return fmt.Errorf("has only just changed, and may not have reached all pods: try again in %v", inUse.left.Round(time.Second))
	}
	return nil
}

func hasNames(certificate *x509.Certificate, c Certificate) bool {
	isMissing := func(name string) bool { return !slices.Contains(certificate.DNSNames, name) }
	isSurplus := func(name string) bool { return !slices.Contains(c.allNames(), name) }
	return !slices.ContainsFunc(c.Names, isMissing) && !slices.ContainsFunc(certificate.DNSNames, isSurplus)
}

func (c Certificate) allNames() []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(c.Names, c.OptionalNames))))
}
