// @ts-check
// The form of each action. The node checks what is entered.
/** @import {Config, Described, Form, ListedTopic, SchemaVersion} from './types.js' */
import { ask } from './api.js';
import { h } from './dom.js';
import { checkbox, choice, field, input, lines, more, pairs, sideBySide, textArea } from './fields.js';
import { withUnit } from './format.js';
import { name, prose, to } from './parts.js';
import { indent } from './payload.js';

const configHint = 'One key=value on each line. Times and sizes may have units, as in `retention.ms=7d`';
const mostPartitions = 2 ** 31 - 1;

/** @param {HTMLTextAreaElement} area */
function readConfig(area) {
  const config = new Map();
  for (const [key, value] of pairs('Configuration', area)) {
    if (config.has(key)) throw new Error(`Configuration: ${key} is set twice.`);
    config.set(key, value);
  }
  return config;
}

/**
 * Returns only what the user has edited, so that nobody else's change is undone.
 * @param {HTMLTextAreaElement} area @param {Map<string, string>} own the keys that it began with
 */
function editedConfig(area, own) {
  const edited = readConfig(area);
  return {
    config: Object.fromEntries([...edited].filter(([key, value]) => own.get(key) !== value)),
    unset: [...own.keys()].filter(key => !edited.has(key)),
  };
}

/** @param {Map<string, string>} own */
const configArea = own => textArea(6, Array.from(own, ([key, value]) => `${key}=${value}\n`).join(''));

/** @param {number} least */
const partitionCount = least => input({ type: 'number', required: '', min: least, max: mostPartitions, value: least });

/** @returns {Form} */
export function createTopic() {
  const topic = input({ required: '' }), partitions = partitionCount(1), config = textArea(3);
  return {
    action: 'create-topic', title: 'Create a topic', verb: 'Create topic',
    fields: [sideBySide(field('Name', topic), field('Partitions', partitions)), field('Configuration', config, configHint)],
    input: () => ({ name: topic.value.trim(), partitions: partitions.valueAsNumber, config: Object.fromEntries(readConfig(config)) }),
    next: () => to('topic', { name: topic.value.trim() }),
  };
}

/** @param {Described} t @returns {Form} */
export function alterTopic(t) {
  const own = new Map(Object.entries(t.config).filter(([key]) => !t.inherited?.includes(key)));
  const config = configArea(own), partitions = partitionCount(t.logs.length);
  return {
    action: 'alter-topic', title: ['Edit ', name(t.topic_name)], verb: 'Change topic', previewed: true,
    explain: ([key], value) => withUnit(key, value),
    fields: [
      field('Configuration', config, `${configHint}. Remove a line to reset its key to the default.`),
      field('Partitions', partitions, 'Partitions can only be added. The new records of a key may then go to another partition.'),
    ],
    input: () => ({
      name: t.topic_name, partitions: partitions.valueAsNumber > t.logs.length ? partitions.valueAsNumber : 0, ...editedConfig(config, own),
    }),
  };
}

/** @param {string} topic @returns {Form} */
export function deleteTopic(topic) {
  const permanent = input();
  return {
    action: 'delete-topic', title: ['Delete ', name(topic)], verb: 'Delete topic', previewed: true,
    fields: [
      h('p', 'Clients can no longer use a deleted topic. The preview shows how long the topic can be restored.'),
      checkbox('Delete it permanently, to free its space', permanent),
    ],
    input: () => ({ name: topic, permanent: permanent.checked }),
    next: () => (permanent.checked ? to('topics') : to('deleted')),
  };
}

/** @param {ListedTopic} t @returns {Form} */
export function undeleteTopic(t) {
  const topic = input({ required: '', value: t.topic_name });
  return {
    action: 'undelete-topic', title: ['Restore ', name(t.topic_name)], verb: 'Restore topic',
    fields: field('Name', topic, 'The topic is restored with its records, its configuration and the offsets of its groups.'),
    input: () => ({ id: t.topic_id, name: topic.value.trim() }),
    next: () => to('topic', { name: topic.value.trim() }),
  };
}

/**
 * Fills in a subject if it exists, because plain text in a topic with a schema stops its consumers.
 * @param {HTMLInputElement} field @param {string} subject
 */
async function offerSubject(field, subject) {
  /** @type {SchemaVersion[]} A user who may not list subjects can still name one. */
  const subjects = await ask('subjects', { match: subject }).then(list => list.subjects, () => []);
  if (field.value === '' && subjects.some(s => s.subject === subject)) field.value = subject;
}

/** Texts go to the node as they are typed, so the numbers in JSON keep their digits. @param {string} topic @returns {Form} */
export function produce(topic) {
  const key = input(), value = textArea(5), tombstone = input(), headers = textArea(2);
  const partition = input({ type: 'number', min: 0, max: mostPartitions, placeholder: 'By key' });
  const keySchema = input(), valueSchema = input(), keyMessage = input(), valueMessage = input();
  offerSubject(keySchema, `${topic}-key`);
  offerSubject(valueSchema, `${topic}-value`);
  tombstone.addEventListener('change', () => { value.disabled = tombstone.checked; });
  return {
    action: 'produce', title: ['Produce to ', name(topic)], verb: 'Produce record',
    fields: [
      sideBySide(field('Key', key, 'An empty key is written as null.'), field('Partition', partition)), field('Value', value),
      sideBySide(field('Value schema', valueSchema), field('Key schema', keySchema)),
      h('p.note', prose(`A subject such as \`${topic}-value\` encodes JSON; add \`:2\` for version 2. Without a subject, the text is written unchanged.`)),
      more('Headers and more options',
        field('Headers', headers, 'One key=value on each line.'), checkbox('Write a tombstone, whose value is null', tombstone),
        sideBySide(field('Protobuf message of the value', valueMessage), field('Protobuf message of the key', keyMessage))),
    ],
    input: () => ({
      topic, key: key.value || null, value: tombstone.checked ? null : value.value, headers: pairs('Headers', headers),
      partition: partition.value ? partition.valueAsNumber : null,
      key_schema: { subject: keySchema.value.trim(), message: keyMessage.value.trim() },
      value_schema: { subject: valueSchema.value.trim(), message: valueMessage.value.trim() },
    }),
  };
}

const positions = {
  start: 'The oldest record', end: 'The end, skipping all records', time: 'A time', offset: 'An offset', shift: 'A number of records from the current offset',
};

const newGroupTypes = { config: 'As its configuration implies', consumer: 'Consumer group', share: 'Share group' };

/** @param {string} group @param {boolean} isNew @returns {Form} */
export function resetGroup(group, isNew) {
  const position = choice(positions), topic = input({ placeholder: 'All with a committed offset' });
  const partitions = input({ placeholder: 'All', pattern: ' *\\d{1,9}( *, *\\d{1,9})* *', title: 'Comma-separated numbers' });
  // Offsets are text, because a number of JavaScript loses digits.
  const offset = input({ required: '', pattern: '\\d+', inputmode: 'numeric' }), shift = input({ required: '', pattern: '[+\\-]?\\d+' });
  const time = input({ required: '', type: 'datetime-local', step: 1 }), detail = h('div');
  const type = choice(newGroupTypes);
  /** @type {Record<string, Element | undefined>} */
  const details = {
    time: field('Time', time, 'In the time zone of this browser.'), offset: field('Offset', offset),
    shift: field('Records', shift, 'A negative number moves the group back.'),
  };
  position.addEventListener('change', () => detail.replaceChildren(details[position.value] ?? ''));
  const target = () => {
    if (position.value === 'shift') return { shift_by: shift.value };
    if (position.value === 'time') return { to: new Date(time.value).toISOString() };
    return { to: position.value === 'offset' ? offset.value : position.value };
  };
  return {
    action: 'reset-group', title: ['Reset the offsets of ', name(group)], verb: 'Reset offsets', previewed: true,
    fields: [
      field('Move to', position, 'Stop the consumers of the group first.'), detail,
      sideBySide(field('Topic', topic), field('Partitions', partitions)),
      isNew && field('Type of the new group', type, 'The reset creates the group. Share consumers can join only a share group.'),
    ],
    input: () => ({
      group_id: group, topic: topic.value.trim(), partitions: partitions.value.match(/\d+/g)?.map(Number), ...target(),
      share: type.value === 'config' ? null : type.value === 'share',
    }),
  };
}

/** @param {string} group @param {Config[]} configs @returns {Form} */
export function alterGroup(group, configs) {
  const own = new Map(configs.filter(c => c.source === 'group').map(c => [c.name, c.value])), config = configArea(own);
  return {
    action: 'alter-group', title: ['Edit ', name(group)], verb: 'Change group', previewed: true, explain: ([key], value) => withUnit(key, value),
    fields: field('Configuration', config,
      'One key=value on each line, such as `share.record.lock.duration.ms=45s`. Remove a line to reset its key to the default.'),
    input: () => ({ group_id: group, ...editedConfig(config, own) }),
  };
}

/** A share group needs its start position before its first member joins. @returns {Form} */
export function configureGroup() {
  const group = input({ required: '' }), config = textArea(4, '', { required: '' });
  return {
    action: 'alter-group', title: 'Configure a group', verb: 'Change group', previewed: true, explain: ([key], value) => withUnit(key, value),
    fields: [
      field('Group', group, 'The group need not exist yet. Its other keys keep their values.'),
      field('Configuration', config, 'One key=value on each line, such as `share.auto.offset.reset=earliest`.'),
    ],
    input: () => ({ group_id: group.value.trim(), ...editedConfig(config, new Map()) }),
    next: () => to('group', { id: group.value.trim() }),
  };
}

/** @param {string} group @returns {Form} */
export const deleteGroup = group => ({
  action: 'delete-group', title: ['Delete ', name(group)], verb: 'Delete group', previewed: true,
  input: () => ({ group_id: group }), next: () => to('groups'),
});

/** @param {Record<string, string>} types @param {SchemaVersion} [base] the version that the new one begins as @returns {Form} */
export function registerSchema(types, base) {
  const subject = input({ required: '', value: base?.subject ?? '' }), type = choice(types, base?.type);
  const text = base?.text && base.type !== 'PROTOBUF' ? indent(base.text).map(part => part[1]).join('') : base?.text;
  const schema = textArea(12, text, { required: '' });
  const references = textArea(2, base?.references?.map(r => `${r.name}=${r.subject}:${r.version}\n`).join(''));
  return {
    action: 'register-schema', title: 'Register a schema', verb: 'Register schema', previewed: true,
    fields: [
      sideBySide(field('Subject', subject, 'Serializers look for TOPIC-value and TOPIC-key.'), field('Type', type)), field('Schema', schema),
      more('Schemas that this schema references', field('References', references, 'One NAME=SUBJECT or NAME=SUBJECT:VERSION on each line.')),
    ],
    input: () => ({ subject: subject.value.trim(), type: type.value, text: schema.value, references: lines(references) }),
    next: () => to('subject', { name: subject.value.trim() }),
  };
}
