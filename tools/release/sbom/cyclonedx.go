package main

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"time"

	cdx "github.com/CycloneDX/cyclonedx-go"
	"github.com/google/uuid"
)

func encodeBOM(inv *inventory, r release) ([]byte, error) {
	inv.main.version = "v" + r.version
	var components []cdx.Component
	dependencies := []cdx.Dependency{inv.main.dependency()}
	for _, c := range inv.thirdParty {
		described, err := c.describe()
		if err != nil {
			return nil, err
		}
		components = append(components, described)
		dependencies = append(dependencies, c.dependency())
	}

	bom := cdx.NewBOM()
	// The usual random number would make two builds differ.
	bom.SerialNumber = uuid.NewSHA1(uuid.NameSpaceOID, inv.digest[:]).URN()
	bom.Metadata = metadata(inv, r)
	bom.Components = &components
	bom.Dependencies = &dependencies
	var out bytes.Buffer
	err := cdx.NewBOMEncoder(&out, cdx.BOMFileFormatJSON).SetPretty(true).EncodeVersion(bom, cdx.SpecVersion1_6)
	return out.Bytes(), err
}

func metadata(inv *inventory, r release) *cdx.Metadata {
	const authors = "The cpnode authors"
	properties := []cdx.Property{
		{Name: "cpnode:platform", Value: inv.settings["GOOS"] + "/" + inv.settings["GOARCH"]},
		{Name: "cpnode:commit", Value: r.commit},
	}
	return &cdx.Metadata{
		Timestamp: r.time.UTC().Format(time.RFC3339),
		Authors:   &[]cdx.OrganizationalContact{{Name: authors}},
		Component: &cdx.Component{
			BOMRef:     inv.main.ref(),
			Type:       cdx.ComponentTypeApplication,
			Supplier:   &cdx.OrganizationalEntity{Name: authors},
			Name:       "cpnode",
			Version:    r.version,
			PackageURL: inv.main.ref(),
			Hashes:     sha256Hashes(inv.digest[:]),
			Licenses:   inv.main.licenceChoices(),
			Properties: &properties,
		},
	}
}

func (c *component) describe() (cdx.Component, error) {
	described := cdx.Component{
		BOMRef:   c.ref(),
		Type:     cdx.ComponentTypeLibrary,
		Name:     c.name,
		Version:  c.version,
		Licenses: c.licenceChoices(),
	}
	if c.isModule {
		described.PackageURL = c.ref()
	} else {
		described.Description = "Source: " + c.source
	}
	if c.sum == "" {
		return described, nil
	}
	encoded, known := strings.CutPrefix(c.sum, "h1:")
	sum, err := base64.StdEncoding.DecodeString(encoded)
	if !known || err != nil {
		return described, fmt.Errorf("%s: %s is no h1 hash", c.title(), c.sum)
	}
	described.Hashes = sha256Hashes(sum)
	described.Properties = &[]cdx.Property{{Name: "cpnode:go.sum", Value: c.sum}}
	return described, nil
}

// ref identifies the component in the document. That of a module is its package URL.
func (c *component) ref() string {
	if !c.isModule {
		return c.name
	}
	version := strings.TrimPrefix(c.version, "go")
	return "pkg:golang/" + c.name + "@" + strings.ReplaceAll(version, "+", "%2B")
}

func (c *component) dependency() cdx.Dependency {
	refs := []string{}
	for imported := range c.imports {
		refs = append(refs, imported.ref())
	}
	slices.Sort(refs)
	return cdx.Dependency{Ref: c.ref(), Dependencies: &refs}
}

func (c *component) licenceChoices() *cdx.Licenses {
	var choices cdx.Licenses
	for _, id := range c.licences {
		choices = append(choices, cdx.LicenseChoice{License: &cdx.License{ID: id}})
	}
	return &choices
}

func sha256Hashes(sum []byte) *[]cdx.Hash {
	return &[]cdx.Hash{{Algorithm: cdx.HashAlgoSHA256, Value: hex.EncodeToString(sum)}}
}
