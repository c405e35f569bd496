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

/** The path of the program `leveret` that this package brings. */
export const binary: string;
