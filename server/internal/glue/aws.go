package glue

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync/atomic"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/credentials/stscreds"
	sdk "github.com/aws/aws-sdk-go-v2/service/glue"
	"github.com/aws/aws-sdk-go-v2/service/glue/types"
	"github.com/aws/aws-sdk-go-v2/service/sts"
)

// Settings select a database in Glue. Only Database is required.
type Settings struct {
	Database, Region, AccountID, RoleARN, Endpoint string
	// StoreRegion applies if neither Region nor the AWS environment has a region.
	StoreRegion string
	// Transport, if set, replaces the network and disables the AWS credential chain. The simulator sets Transport.
	Transport http.RoundTripper
}

// pageSize is the largest page that GetTables allows.
const pageSize = 100

// AWS is the Catalog that uses the AWS SDK.
type AWS struct {
	settings Settings
	// client is nil before the first request, and is reset after a credentials error, because an SDK client never rereads a replaced
	// credentials file.
	client atomic.Pointer[sdk.Client]
}

var _ Catalog = (*AWS)(nil)

// NewAWS returns a catalog, and resolves the catalog's region. NewAWS makes no request, and does not look for credentials.
func NewAWS(ctx context.Context, s Settings) (*AWS, error) {
	if s.Region == "" {
		loaded, _ := config.LoadDefaultConfig(ctx) // the first request reports a broken profile
		s.Region = cmp.Or(loaded.Region, s.StoreRegion)
	}
	if s.Region == "" {
		return nil, errors.New("table.glue.region: is required, because neither AWS_REGION nor the object store has a region")
	}
	return &AWS{settings: s}, nil
}

// Target identifies the database.
func (a *AWS) Target() Target {
	t := Target{Catalog: a.settings.Region, Database: a.settings.Database}
	if a.settings.AccountID != "" {
		t.Catalog += "/" + a.settings.AccountID
	}
	return t
}

// loadConfig loads the AWS SDK's default config and credentials, and assumes the configured IAM role, if any. With a test Transport,
// loadConfig uses dummy credentials instead.
func (a *AWS) loadConfig(ctx context.Context) (aws.Config, error) {
	s := &a.settings
	if s.Transport != nil {
		static := credentials.NewStaticCredentialsProvider("testing", "testing", "")
		return aws.Config{Region: s.Region, Credentials: static, HTTPClient: &http.Client{Transport: s.Transport}}, nil
	}
	loaded, err := config.LoadDefaultConfig(ctx, config.WithRegion(s.Region))
	if err == nil && s.RoleARN != "" {
		name := func(o *stscreds.AssumeRoleOptions) { o.RoleSessionName = "cpnode" }
		loaded.Credentials = aws.NewCredentialsCache(stscreds.NewAssumeRoleProvider(sts.NewFromConfig(loaded), s.RoleARN, name))
	}
	return loaded, err
}

// connect returns the SDK client, which is created on demand. If no credentials are available, connect fails and discards the client, so
// that the next call rereads the credentials.
func (a *AWS) connect(ctx context.Context) (*sdk.Client, error) {
	client := a.client.Load()
	if client == nil {
		loaded, err := a.loadConfig(ctx)
		if err != nil {
			return nil, credentialsError(err)
		}
		client = sdk.NewFromConfig(loaded, func(o *sdk.Options) {
			// A Catalog must not retry. The publisher does, and tracks each failed request that may still take effect.
			o.Retryer = aws.NopRetryer{}
			if a.settings.Endpoint != "" {
				o.BaseEndpoint = &a.settings.Endpoint
			}
		})
		a.client.Store(client)
	}
	if _, err := client.Options().Credentials.Retrieve(ctx); err != nil {
		a.client.Store(nil)
		return nil, credentialsError(err)
	}
	return client, nil
}

// call runs one request to Glue, and classifies the error. If Glue reports that the table or database does not exist, call returns
// ifMissing. If AWS rejects the credentials, the client is discarded, so that the next call rereads the credentials.
func (a *AWS) call(ctx context.Context, ifMissing error, request func(*sdk.Client) error) error {
	client, err := a.connect(ctx)
	if err != nil {
		return err
	}
	err = request(client)
	switch code := errorCode(err); {
	case code == "EntityNotFoundException":
		return ifMissing
	case rejectsCredentials(code):
		a.client.Store(nil)
	}
	return classify(err)
}

func (a *AWS) errNoDatabase() error {
	return &rejection{fmt.Sprintf("the database %s does not exist; create it, or correct table.glue.database", a.Target())}
}

// Get implements Catalog, and returns nil without an error if the entry does not exist.
func (a *AWS) Get(ctx context.Context, name string) (found *Entry, _ error) {
	err := a.call(ctx, nil, func(client *sdk.Client) error {
		out, err := client.GetTable(ctx, &sdk.GetTableInput{CatalogId: a.catalogID(), DatabaseName: &a.settings.Database, Name: &name})
		if err == nil && out.Table != nil {
			found = new(entryOf(out.Table))
		}
		return err
	})
	return found, err
}

// List implements Catalog, and returns one page of the database's entries, with the token of the next page or "".
func (a *AWS) List(ctx context.Context, token string) (entries []Entry, next string, _ error) {
	err := a.call(ctx, a.errNoDatabase(), func(client *sdk.Client) error {
		out, err := client.GetTables(ctx, &sdk.GetTablesInput{
			CatalogId: a.catalogID(), DatabaseName: &a.settings.Database, MaxResults: aws.Int32(pageSize), NextToken: optional(token),
		})
		if err != nil {
			return err
		}
		for i := range out.TableList {
			entries = append(entries, entryOf(&out.TableList[i]))
		}
		next = aws.ToString(out.NextToken)
		return nil
	})
	return entries, next, err
}

// Create implements Catalog. The request omits OpenTableFormatInput, which would make Glue write a metadata file.
func (a *AWS) Create(ctx context.Context, e *Entry) error {
	return a.call(ctx, a.errNoDatabase(), func(client *sdk.Client) error {
		input := &sdk.CreateTableInput{CatalogId: a.catalogID(), DatabaseName: &a.settings.Database, TableInput: inputOf(e)}
		_, err := client.CreateTable(ctx, input)
		return err
	})
}

// Update implements Catalog. The request sets SkipArchive, because a table would otherwise reach Glue's quota of table versions within a
// year.
func (a *AWS) Update(ctx context.Context, e *Entry) error {
	return a.call(ctx, ErrChanged, func(client *sdk.Client) error {
		_, err := client.UpdateTable(ctx, &sdk.UpdateTableInput{
			CatalogId: a.catalogID(), DatabaseName: &a.settings.Database, TableInput: inputOf(e),
			VersionId: optional(e.VersionID), SkipArchive: aws.Bool(true),
		})
		return err
	})
}

// Delete implements Catalog.
func (a *AWS) Delete(ctx context.Context, name string) error {
	return a.call(ctx, nil, func(client *sdk.Client) error {
		_, err := client.DeleteTable(ctx, &sdk.DeleteTableInput{CatalogId: a.catalogID(), DatabaseName: &a.settings.Database, Name: &name})
		return err
	})
}

func (a *AWS) catalogID() *string { return optional(a.settings.AccountID) }

func optional(text string) *string {
	if text == "" {
		return nil
	}
	return &text
}

// entryOf converts a table of the AWS SDK to an Entry.
func entryOf(t *types.Table) Entry {
	e := Entry{
		Name: aws.ToString(t.Name), VersionID: aws.ToString(t.VersionId), Description: aws.ToString(t.Description),
		Owner: aws.ToString(t.Owner), Parameters: t.Parameters,
	}
	if t.StorageDescriptor == nil {
		return e
	}
	e.Location = aws.ToString(t.StorageDescriptor.Location)
	for _, c := range t.StorageDescriptor.Columns {
		e.Columns = append(e.Columns, Column{aws.ToString(c.Name), aws.ToString(c.Type), aws.ToString(c.Comment), c.Parameters})
	}
	return e
}

// inputOf converts an Entry to the table definition of a CreateTable or UpdateTable request.
func inputOf(e *Entry) *types.TableInput {
	storage := &types.StorageDescriptor{Location: &e.Location, Columns: []types.Column{}}
	for _, c := range e.Columns {
		column := types.Column{Name: &c.Name, Type: &c.Type, Comment: optional(c.Comment), Parameters: c.Parameters}
		storage.Columns = append(storage.Columns, column)
	}
	return &types.TableInput{
		Name: &e.Name, Description: optional(e.Description), TableType: aws.String("EXTERNAL_TABLE"), Parameters: e.Parameters,
		Owner: optional(e.Owner), StorageDescriptor: storage, PartitionKeys: []types.Column{}, // Athena requires the empty list
	}
}
