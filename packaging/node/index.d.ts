export interface Options {
    /** Keys and values as in leveret.conf. The machine's files and variables are ignored. */
    settings?: Record<string, string | number | boolean>;
    /** Where durable queues are kept. Without it all is in memory. */
    dataDir?: string;
}

export interface Broker {
    /** Of the default user in the default virtual host: amqp://guest:guest@127.0.0.1:41235/%2F */
    readonly url: string;
    /** What the broker has logged. */
    readonly log: string;
    /** Resolves when the broker is gone. A second call does nothing. */
    stop(): Promise<void>;
}

/** Resolves when clients can connect. The broker ends with stop(), or with this process. */
export function start(options?: Options): Promise<Broker>;

/** The path of the program `leveret`. It is empty if there is none for this platform. */
export const binary: string;

declare global {
    interface SymbolConstructor {
        readonly asyncDispose: unique symbol;
    }
}

export interface TestOptions {
    /** A definitions file or folder, or the parsed content of such a file. */
    definitions?: string | object;
    /** The default is 1. */
    nodes?: 1 | 3 | 5;
    /** Whose behaviour the broker has. The default is 'rabbitmq'. */
    like?: 'rabbitmq' | '3.13' | '4.2' | 'leveret';
    /** Only the features of that RabbitMQ and of `plugins` exist. Otherwise their use warns. */
    strict?: boolean;
    /** The enabled plugins of that RabbitMQ, such as 'rabbitmq_delayed_message_exchange'. */
    plugins?: string[];
    /** Keys and values as in leveret.conf. */
    settings?: Record<string, string | number | boolean>;
    /** The URLs are amqps, and clients must trust `caFile`. */
    tls?: boolean;
    /** The size limit of the record. */
    recordBytes?: number;
    /** Sends the broker's log to standard error. */
    log?: boolean;
    /** The argument of a test of node:test. The broker ends with it, and explains its failure. */
    context?: {
        after(hook: () => Promise<void>): void;
        diagnostic(text: string): void;
        readonly passed?: boolean;
    };
}

export interface Properties {
    headers?: Record<string, unknown>;
    contentType?: string;
    contentEncoding?: string;
    deliveryMode?: number;
    priority?: number;
    correlationId?: string;
    replyTo?: string;
    expiration?: string;
    messageId?: string;
    timestamp?: number;
    type?: string;
    userId?: string;
    appId?: string;
}

export interface Message {
    readonly exchange: string;
    readonly routingKey: string;
    /** The body is a Buffer. */
    readonly body: Uint8Array;
    readonly text: string;
    /** The body, parsed as JSON. Reading it throws if the body is not JSON. */
    readonly json: any;
    readonly properties: Properties;
    readonly headers: Record<string, any>;
}

export type Kind = 'publish' | 'return' | 'confirm' | 'nack' | 'deliver' | 'ack' | 'reject' |
    'expire' | 'dead_letter' | 'drop' | 'delay_end' | 'declare' | 'delete' | 'bind' | 'unbind' |
    'purge' | 'consume' | 'cancel' | 'connect' | 'close' | 'fault' | 'node';

/** Events and rules have these fields. */
export interface Scope {
    /** The client's connection_name, or else its address. */
    connection?: string;
    vhost?: string;
    node?: number;
    exchange?: string;
    routingKey?: string;
    queue?: string;
}

/** A filter can name these fields of an event. */
export interface EventFields extends Scope {
    kind?: Kind;
    protocol?: 'amqp' | 'sqs' | 'http' | 'internal';
    channel?: number;
    consumerTag?: string;
    redelivered?: boolean;
    requeue?: boolean;
    reason?: string;
    scope?: 'channel' | 'connection';
    by?: 'client' | 'broker' | 'network';
    code?: number;
    /** The ID of the rule that has fired. */
    fault?: number;
    action?: string;
}

/** A field is missing if it does not apply to the kind. */
export interface Event extends Readonly<EventFields> {
    readonly number: number;
    readonly kind: Kind;
    readonly node: number;
    /** The kit's clock, in milliseconds since 1970. */
    readonly timeMs: number;
    /** The queues that the message was routed to. */
    readonly queues?: string[];
    readonly destination?: string;
    readonly deadLetterExchange?: string;
    readonly delayed?: boolean;
    /** The queue of a drop has not accepted the message. */
    readonly refused?: boolean;
    readonly autoAck?: boolean;
    readonly user?: string;
    readonly on?: string;
    readonly text?: string;
    readonly message?: Message;
}

export interface Waiting {
    /** In milliseconds of real time. The default is 4000, which is less than that of Jest. */
    timeout?: number;
}

type OneOrMore<T> = { [Key in keyof T]: T[Key] | NonNullable<T[Key]>[] };

/** An event must match each field that is given. An array matches any of its values. */
export interface Filter extends Waiting,
    OneOrMore<EventFields & { body?: string; messageId?: string; correlationId?: string }> {
    /** Only events with a higher number match. */
    after?: number;
    /** The call waits until this many events match. */
    count?: number;
    /** The message has each of these headers with this value. */
    headers?: Record<string, unknown>;
    /** The body is a JSON object with each of these keys. Nested objects match in the same way. */
    json?: Record<string, unknown>;
    /** It gets each event that matches the rest of the filter. */
    predicate?: (event: Event) => unknown;
}

export interface MessageFilter extends Omit<Filter, 'predicate'> {
    predicate?: (message: Message) => unknown;
}

export interface Settling extends Waiting {
    /** These queues must be empty even if they have no consumer. */
    empty?: string[];
    /** An automatic ack hides when the work ends, so it is an error unless this is set. */
    ignoreAutoAck?: boolean;
    /** The call does not wait for a consumer that a fault has taken away. */
    ignoreLostConsumers?: boolean;
}

export interface Duration {
    days?: number;
    hours?: number;
    minutes?: number;
    seconds?: number;
    milliseconds?: number;
}

export interface Stepping extends Settling {
    /** Settles before the first deadline on the way, and after each one. */
    settle?: boolean;
}

export interface Rule extends Scope {
    do: 'nack' | 'lose_confirm' | 'lose_ack' | 'close' | 'cut' | 'silence' | 'refuse' | 'hold' |
        'block' | 'cancel' | 'throttle' | 'fail' | 'lose_reply' | 'fail_entry' | 'duplicate';
    /** A method such as 'basic.publish' or 'sqs.SendMessage', or 'now'. */
    on?: string;
    /** How many matches pass before the rule fires. */
    skip?: number;
    /** How often the rule fires. 0 means until it is released. */
    times?: number;
    /** Whether the queues get the message of a 'nack'. */
    store?: boolean;
    /** The reply code, text and scope of a 'close'. The code of a 'fail' is 500 or 503. */
    code?: number;
    text?: string;
    scope?: 'channel' | 'connection';
}

export interface Fault {
    readonly id: number;
    /** Resolves with the number of times that the rule has fired. */
    fired(): Promise<number>;
    /** Ends the rule, and lets everything that it holds continue. */
    release(): Promise<void>;
    /** Calls release(). */
    [Symbol.asyncDispose](): Promise<void>;
}

/** A node keeps its ports and its store while it is down. */
export interface Node {
    readonly index: number;
    readonly name: string;
    readonly url: string;
    readonly sqsUrl: string;
    readonly stompUrl: string;
    readonly webStompUrl: string;
    readonly mqttUrl: string;
    readonly webMqttUrl: string;
    readonly managementUrl: string;
    /** `leveret ctl --data-dir` takes this path. */
    readonly ctlDir?: string;
    /** Runs `leveret ctl` on this node, and resolves with its output. */
    ctl(...words: string[]): Promise<string>;
    /** Closes the node's connections with code 320, and keeps everything durable. */
    stop(): Promise<void>;
    /** Drops the node's connections, and loses what it has not committed. */
    crash(): Promise<void>;
    start(): Promise<void>;
    /** Cuts the links to the other nodes until heal(). Clients stay connected. */
    isolate(): Promise<void>;
}

export interface TestBroker {
    /** The AMQP URL of the first node. `urls` has those of all nodes. */
    readonly url: string;
    readonly urls: string[];
    readonly httpUrl: string;
    readonly sqsUrl: string;
    readonly stompUrl: string;
    readonly webStompUrl: string;
    readonly mqttUrl: string;
    readonly webMqttUrl: string;
    readonly token: string;
    /** It is set with the option `tls`. */
    readonly caFile?: string;
    readonly nodes: Node[];

    /** Calls a route of the kit or of the HTTP API, and resolves with the parsed reply. */
    call(method: string, path: string, body?: unknown): Promise<any>;
    /** Runs `leveret ctl` on the first node, and resolves with its output. */
    ctl(...words: string[]): Promise<string>;
    /** Imports exchanges, queues, bindings and policies in the format of a definitions file. */
    define(definitions: object): Promise<void>;
    /**
     * Publishes a persistent message, and resolves with whether it has reached a queue. A body
     * that is neither a string nor bytes is sent as JSON.
     */
    publish(exchange: string, routingKey: string, body?: unknown, properties?: Properties):
        Promise<boolean>;
    /** Resolves with the queue's first ready messages, and changes nothing. */
    messages(queue: string, count?: number): Promise<Message[]>;
    /** Waits until the queue has a consumer, or `count` of them. */
    waitForConsumer(queue: string, options?: Waiting & { count?: number }): Promise<void>;

    /** Resolves with the recorded events that match, oldest first. */
    events(kind?: Kind | Kind[] | Filter, filter?: Filter): Promise<Event[]>;
    /** Waits until an event matches, or `count` of them. Past events count too. */
    expect(kind: Kind | Kind[] | Filter, filter?: Filter): Promise<Event[]>;
    /** `name` is an exchange, or a queue that is addressed through the default exchange. */
    published(name?: string, filter?: MessageFilter): Promise<Message[]>;
    /** Waits until consumers have acknowledged everything that they can receive. */
    settle(options?: Settling): Promise<void>;

    /** Moves the clock. A number is a duration in milliseconds. */
    advance(duration: number | (Duration & Stepping), options?: Stepping): Promise<void>;
    /** Stops the clock, so that only advance() moves it. freeze(false) lets it run again. */
    freeze(frozen?: boolean): Promise<void>;

    fault(rule: Rule): Promise<Fault>;
    /** Blocks publishers, as a resource alarm does, until the fault is released. */
    block(rule?: Omit<Rule, 'do'>): Promise<Fault>;

    node(index: number): Node;
    /** Waits until a reachable node leads or owns the queue. */
    leaderOf(queue: string, options?: Waiting): Promise<Node>;
    isolate(index: number): Promise<void>;
    /** Restores all links between the nodes. */
    heal(): Promise<void>;
    /** These three act on every node. */
    stop(): Promise<void>;
    crash(): Promise<void>;
    start(): Promise<void>;
    /** Empties the queues, the record and the rules. Definitions and connections stay. */
    reset(): Promise<void>;

    /** Resolves with the last events and the queues as text, also after close(). */
    report(): Promise<string>;
    /** Rejects if a fault rule has not fired as often as it asks for. */
    verify(): Promise<void>;
    /** Ends the broker for good. A second call does nothing. */
    close(): Promise<void>;
    /** Calls verify(), and then close(). */
    [Symbol.asyncDispose](): Promise<void>;
}

/** A call has failed. The message of a timeout includes the report. */
export class KitError extends Error {
    /** The protocol's name for the error, such as 'timeout'. */
    readonly code: string;
}

/** Starts a test broker in memory. It ends with close(), or with this process. */
export function test(options?: TestOptions): Promise<TestBroker>;

/** Runs `body` with a test broker. Prints the report if it throws, and calls verify() if not. */
export function test<T>(options: TestOptions, body: (broker: TestBroker) => T): Promise<Awaited<T>>;
export function test<T>(body: (broker: TestBroker) => T): Promise<Awaited<T>>;
