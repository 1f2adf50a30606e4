/** Receives the frames of a connection, in order. */
export interface ChannelListener {
  frame(bytes: Uint8Array): void
  /**
   * Called once, when the connection has closed. No frames are delivered afterwards.
   * @param cause the error for which the channel has closed itself, if any
   */
  closed(reason: string, cause?: unknown): void
}

/** An open connection that carries binary frames both ways. */
export interface Channel {
  /** Sets the channel's listener. Call it once, in the same event-loop tick in which you obtain the channel. */
  listen(listener: ChannelListener): void
  /** Sends a frame; after the channel closed it does nothing. */
  send(frame: Uint8Array): void
  /** Total bytes received, including partial frames. If absent, only whole frames show that the peer is alive. */
  readonly receivedBytes?: number | undefined
  /** The other end's address and port, if known. */
  readonly remoteAddress?: string | undefined
  /** True if the other end is on another machine. */
  readonly isRemote?: boolean | undefined
  /** Closes the channel, and sends the reason to the other side. */
  close(reason: string): void
}

/** Opens channels to other nodes over the network. Inbound channels are handed to `Sync.accept` instead. */
export interface Transport {
  /** Opens a channel to the node at `url`; rejects if nobody answers. */
  dial(url: string): Promise<Channel>
}
